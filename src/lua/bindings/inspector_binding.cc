#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "lua/bindings/inspector.h"
#include "lua/bindings/step_reader.h"
#include "lua/box_type.h"
#include "lua/boxes.h"
#include "lua/stack.h"

namespace kvferry::lua {
namespace {

constexpr const char* kInspectorWord = "inspector";
constexpr BoxType kInspector{.name = "mcp.inspector", .registry_name = "mcp.inspector"};

/// The userdata's only user value is a table with the maps of the KeyPiece steps, by step number.
struct Inspector {
  bool reads_replies = false;
  bool is_over = false;  // A script has called the finalizer.
  int results = 0;
  std::vector<InspectStep> steps{};
};
static_assert(alignof(Inspector) <= alignof(lua_Integer), "what Lua aligns userdata to");

struct NamedInspectKind {
  std::string_view name;
  InspectKind kind;
};
constexpr std::array kInspectKinds = {
    NamedInspectKind{"sepkey", InspectKind::KeyPiece},
    NamedInspectKind{"keybegin", InspectKind::KeyBegins},
    NamedInspectKind{"keyis", InspectKind::KeyIs},
    NamedInspectKind{"hasflag", InspectKind::HasFlag},
    NamedInspectKind{"flagtoken", InspectKind::FlagToken},
    NamedInspectKind{"flagint", InspectKind::FlagInteger},
    NamedInspectKind{"flagis", InspectKind::FlagIs},
    NamedInspectKind{"cmdis", InspectKind::CommandIs},
    NamedInspectKind{"argis", InspectKind::WordIs},
    NamedInspectKind{"argbegin", InspectKind::WordBegins},
    NamedInspectKind{"argint", InspectKind::WordInteger},
    NamedInspectKind{"hasword", InspectKind::HasWord},
    NamedInspectKind{"restype", InspectKind::ReplyType},
    NamedInspectKind{"resint", InspectKind::ReplyInteger},
    NamedInspectKind{"reserr", InspectKind::ReplyError},
};

InspectKind read_inspect_kind(const StepReader& reader, bool reads_replies) {
  const auto name = reader.text("t");
  if (!name) {
    reader.refuse("unknown step type");
  }
  const auto* const found = std::ranges::find(kInspectKinds, *name, &NamedInspectKind::name);
  if (found == kInspectKinds.end() ||
      !(reads_replies ? reads_reply(found->kind) : reads_request(found->kind))) {
    reader.refuse("step incompatible with inspector type");
  }
  return found->kind;
}

/// Reads the options of a KeyPiece step. `maps` is the stack index of the table of maps.
void read_piece(const StepReader& reader, InspectStep& step, int maps) {
  lua_State* const lua = reader.lua();
  if (reader.push("sep")) {
    const std::string_view separator =
        lua_isstring(lua, -1) != 0 ? text_at(lua, -1) : std::string_view();
    if (separator.size() != 1) {
      reader.refuse("separator must be one character");
    }
    step.separator = separator.front();
  }
  if (reader.push("pos")) {
    int is_integer = 0;
    step.position = lua_tointegerx(lua, -1, &is_integer);
    if (is_integer == 0) {
      reader.refuse("'pos' must be an integer");
    }
  }
  if (reader.push("map")) {
    if (!lua_istable(lua, -1)) {
      reader.refuse("'map' must be a table");
    }
    step.has_map = true;
    lua_rawseti(lua, maps, reader.number());
  }
}

/// Returns the number of the token that a step inspects. Token 1 is the command.
std::int64_t read_word_number(const StepReader& reader) {
  if (!reader.push("idx") || lua_isinteger(reader.lua(), -1) == 0 ||
      lua_tointeger(reader.lua(), -1) < 1) {
    reader.refuse("must provide 'idx' argument as an integer from 1 on");
  }
  return lua_tointeger(reader.lua(), -1);
}

void read_inspect_step(const StepReader& reader, Inspector& inspector, int maps) {
  InspectStep& step = inspector.steps.emplace_back();
  step.kind = read_inspect_kind(reader, inspector.reads_replies);
  inspector.results += static_cast<int>(result_count(step.kind));
  if (step.kind == InspectKind::KeyPiece) {
    read_piece(reader, step, maps);
    return;
  }
  switch (step.kind) {
    case InspectKind::HasFlag:
    case InspectKind::FlagToken:
    case InspectKind::FlagInteger:
      step.letter = reader.need_flag("inspect");
      return;
    case InspectKind::FlagIs:
      step.letter = reader.need_flag("inspect");
      break;
    case InspectKind::CommandIs:
      step.text = stored_part(reader.need_some_text("cmd"));
      return;
    case InspectKind::WordInteger:
      step.position = read_word_number(reader);
      return;
    case InspectKind::WordIs:
    case InspectKind::WordBegins:
      step.position = read_word_number(reader);
      break;
    case InspectKind::ReplyError:
      step.text = stored_part(reader.need_some_text("code"));
      return;
    case InspectKind::ReplyType:
    case InspectKind::ReplyInteger:
      return;
    default:
      break;
  }
  step.text = stored_part(reader.need_some_text("str"));
}

int make_inspector(lua_State* lua, bool reads_replies) {
  const int count = lua_gettop(lua);
  if (count > kStepsMax) {
    return raise(lua, "inspector ran out of stack space for results");
  }
  luaL_checkstack(lua, LUA_MINSTACK, nullptr);
  auto* const inspector =
      std::construct_at(static_cast<Inspector*>(lua_newuserdatauv(lua, sizeof(Inspector), 1)));
  inspector->reads_replies = reads_replies;
  set_box_type(lua, kInspector);
  lua_newtable(lua);
  lua_pushvalue(lua, -1);
  lua_setiuservalue(lua, -3, 1);
  const int maps = count + 2;
  for (int i = 1; i <= count; ++i) {
    luaL_checktype(lua, i, LUA_TTABLE);
    read_inspect_step(StepReader(lua, kInspectorWord, i), *inspector, maps);
    lua_settop(lua, maps);
  }
  lua_settop(lua, count + 1);
  return 1;
}

int make_request_inspector(lua_State* lua) {
  return make_inspector(lua, false);
}

int make_reply_inspector(lua_State* lua) {
  return make_inspector(lua, true);
}

void push_inspected(lua_State* lua, const InspectValue& value) {
  switch (value.kind) {
    case InspectValue::Kind::Nothing:
      lua_pushnil(lua);
      break;
    case InspectValue::Kind::Boolean:
      lua_pushboolean(lua, value.is_true);
      break;
    case InspectValue::Kind::Text:
      push_text(lua, value.text);
      break;
    case InspectValue::Kind::Integer:
      lua_pushinteger(lua, value.integer);
      break;
  }
}

/// Replaces the piece of a key at the top of the stack by its value in the map of step `number`.
/// Metamethods are bypassed, because they could destroy the object that is being inspected.
void look_up(lua_State* lua, int number) {
  lua_getiuservalue(lua, 1, 1);
  lua_rawgeti(lua, -1, number);
  lua_pushvalue(lua, -3);
  lua_rawget(lua, -2);
  lua_replace(lua, -4);
  lua_pop(lua, 2);
}

void push_values(lua_State* lua, const InspectStep& step, int number, const InspectValues& values) {
  push_inspected(lua, values[0]);
  if (result_count(step.kind) == 2) {
    push_inspected(lua, values[1]);
  }
  if (step.has_map && values[0].kind != InspectValue::Kind::Nothing) {
    look_up(lua, number);
  }
}

const Inspector& check_inspector(lua_State* lua) {
  const auto* const inspector = static_cast<const Inspector*>(box_at(lua, 1, kInspector));
  if (inspector == nullptr || inspector->is_over) {
    refuse_type(lua, 1, kInspector);
  }
  return *inspector;
}

template <typename Subject>
int run(lua_State* lua, const Inspector& inspector, const Subject& subject) {
  luaL_checkstack(lua, inspector.results + LUA_MINSTACK,
                  "inspector ran out of stack space for results");
  for (std::size_t i = 0; i < inspector.steps.size(); ++i) {
    const InspectStep& step = inspector.steps[i];
    push_values(lua, step, static_cast<int>(i) + 1, lua::inspect(step, subject));
  }
  return inspector.results;
}

bool has_step(const Inspector& inspector, InspectKind kind) {
  return std::ranges::any_of(inspector.steps,
                             [&](const InspectStep& step) { return step.kind == kind; });
}

int inspect(lua_State* lua) {
  constexpr const char* kWrongObject = "invalid argument to inspector object";
  const Inspector& inspector = check_inspector(lua);
  if (!inspector.reads_replies) {
    const request::RouteRequest* const request = request_at(lua, 2);
    return request == nullptr ? luaL_argerror(lua, 2, kWrongObject) : run(lua, inspector, *request);
  }
  const request::RouteReply* const reply = reply_at(lua, 2);
  if (reply == nullptr) {
    return luaL_argerror(lua, 2, kWrongObject);
  }
  if (!reply->is_meta() && has_step(inspector, InspectKind::HasFlag)) {
    return raise(lua, "inspector error: response is not meta protocol");
  }
  return run(lua, inspector, *reply);
}

int destroy_inspector(lua_State* lua) {
  auto* const inspector = static_cast<Inspector*>(box_at(lua, 1, kInspector));
  if (inspector != nullptr && !inspector->is_over) {
    inspector->is_over = true;
    inspector->steps.~vector();
  }
  return 0;
}

constexpr luaL_Reg kInspectorMetamethods[] = {
    {"__call", inspect},
    {"__gc", destroy_inspector},
    {nullptr, nullptr},
};

}  // namespace

void define_inspectors(lua_State* lua) {
  define_box_type(lua, kInspector, kNoFunctions, kInspectorMetamethods);
  lua_pushcfunction(lua, make_request_inspector);
  lua_setfield(lua, -2, "req_inspector_new");
  lua_pushcfunction(lua, make_reply_inspector);
  lua_setfield(lua, -2, "res_inspector_new");
}

}  // namespace kvferry::lua
