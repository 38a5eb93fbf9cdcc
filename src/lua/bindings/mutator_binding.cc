#include <algorithm>
#include <array>
#include <memory>

#include "lua/bindings/mutator.h"
#include "lua/bindings/step_reader.h"
#include "lua/box_type.h"
#include "lua/boxes.h"
#include "lua/stack.h"

namespace kvferry::lua {
namespace {

using request::RouteReply;
using request::RouteRequest;

constexpr const char* kMutatorWord = "mutator";
constexpr std::size_t kCommandBytesMax = 20;
constexpr BoxType kMutator{.name = "mcp.mutator", .registry_name = "mcp.mutator"};

/// The stack indexes of the object to write, and of the argument that steps refer to as 1.
constexpr int kMutatorTarget = 2;
constexpr int kFirstMutatorArgument = 3;

struct MutatorBox {
  bool writes_replies = false;
  bool is_for_redis = false;  // It writes for Redis, whatever it copies from.
  bool is_over = false;       // A script has called the finalizer.
  Mutator mutator{};
};
static_assert(alignof(MutatorBox) <= alignof(lua_Integer), "what Lua aligns userdata to");

struct NamedMutateKind {
  std::string_view name;
  MutateKind kind;
};
constexpr std::array kMutateKinds = {
    NamedMutateKind{"cmdset", MutateKind::SetCommand},
    NamedMutateKind{"cmdcopy", MutateKind::CopyCommand},
    NamedMutateKind{"keyset", MutateKind::SetKey},
    NamedMutateKind{"keycopy", MutateKind::CopyKey},
    NamedMutateKind{"flagset", MutateKind::SetFlag},
    NamedMutateKind{"flagcopy", MutateKind::CopyFlag},
    NamedMutateKind{"flagcopyall", MutateKind::CopyAllFlags},
    NamedMutateKind{"valcopy", MutateKind::CopyValue},
    NamedMutateKind{"resnull", MutateKind::NothingThere},
    NamedMutateKind{"rescodeset", MutateKind::SetCode},
    NamedMutateKind{"rescodecopy", MutateKind::CopyCode},
    NamedMutateKind{"reserr", MutateKind::SetError},
    NamedMutateKind{"keyprefix", MutateKind::PrefixKey},
    NamedMutateKind{"keytrim", MutateKind::TrimKey},
    NamedMutateKind{"argset", MutateKind::SetWord},
    NamedMutateKind{"argcopy", MutateKind::CopyWord},
    NamedMutateKind{"argadd", MutateKind::CopyWord},
    NamedMutateKind{"resok", MutateKind::ReplyOk},
    NamedMutateKind{"resbulk", MutateKind::ReplyBulk},
    NamedMutateKind{"resint", MutateKind::ReplyInteger},
};

MutateKind read_mutate_kind(const StepReader& reader, bool writes_replies) {
  const auto name = reader.text("t");
  if (!name) {
    reader.refuse("unknown step type");
  }
  const auto* const found = std::ranges::find(kMutateKinds, *name, &NamedMutateKind::name);
  if (found == kMutateKinds.end() ||
      !(writes_replies ? fits_reply(found->kind) : fits_request(found->kind))) {
    reader.refuse("step incompatible with mutator type");
  }
  return found->kind;
}

std::uint32_t read_argument_number(const StepReader& reader) {
  if (!reader.push("idx")) {
    reader.refuse("must provide 'idx' argument");
  }
  if (lua_isinteger(reader.lua(), -1) == 0) {
    reader.refuse("must provide 'idx' argument as an integer");
  }
  const lua_Integer number = lua_tointeger(reader.lua(), -1);
  if (number < 1) {
    reader.refuse("'idx' argument must be greater than 0");
  }
  if (number > kStepsMax) {
    reader.refuse("'idx' argument is too large");
  }
  return static_cast<std::uint32_t>(number);
}

std::string_view read_flag_value(const StepReader& reader) {
  if (!reader.push("val")) {
    return {};
  }
  if (lua_isstring(reader.lua(), -1) == 0) {
    reader.refuse("unsupported type for 'val'");
  }
  return text_at(reader.lua(), -1);
}

/// Whether `code` has the form of a Redis error code, such as WRONGTYPE.
bool is_redis_code(std::string_view code) {
  return code.size() > 1 && std::ranges::all_of(code, [](char byte) {
           return (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9') || byte == '_';
         });
}

void read_error(const StepReader& reader, MutatorBox& box, MutateStep& step) {
  const std::string_view code = reader.need_text("code");
  step.redis_text = "ERR";
  if (is_redis_code(code)) {
    step.redis_text = code;
    box.is_for_redis = true;
  } else if (code == "error") {
    step.text = "ERROR";
  } else if (code == "client") {
    step.text = "CLIENT_ERROR";
  } else if (code == "server") {
    step.text = "SERVER_ERROR";
  } else {
    reader.refuse("code must be 'error', server', or 'client'");
  }
  if (!reader.push("msg")) {
    return;
  }
  const std::string_view text =
      lua_isstring(reader.lua(), -1) != 0 ? text_at(reader.lua(), -1) : std::string_view();
  if (text.empty()) {
    reader.refuse("'msg' must be a nonzero length string");
  }
  for (std::string* const line : {&step.text, &step.redis_text}) {
    *line += ' ';
    *line += stored_part(text);
  }
}

/// Reads the word of a step, which is a fixed text or the number of an argument.
void read_step_word(const StepReader& reader, MutateStep& step) {
  if (const auto word = reader.text("val")) {
    step.text = *word;
  } else {
    step.argument = read_argument_number(reader);
  }
}

std::size_t read_trimmed_bytes(const StepReader& reader, const char* name) {
  if (!reader.push(name)) {
    return 0;
  }
  const lua_Integer count =
      lua_isinteger(reader.lua(), -1) != 0 ? lua_tointeger(reader.lua(), -1) : -1;
  if (count < 0) {
    reader.refuse("'left' and 'right' must be integers from 0 on");
  }
  return static_cast<std::size_t>(count);
}

void read_mutate_step(const StepReader& reader, MutatorBox& box) {
  MutateStep& step = box.mutator.add(read_mutate_kind(reader, box.writes_replies));
  box.is_for_redis = box.is_for_redis || lua::is_for_redis(step.kind);
  switch (step.kind) {
    case MutateKind::SetCommand: {
      constexpr std::string_view kMark = "redis:";
      std::string_view command = reader.need_text("cmd");
      if (command.starts_with(kMark)) {
        command.remove_prefix(kMark.size());
        box.is_for_redis = true;
      }
      if (command.size() > kCommandBytesMax) {
        reader.refuse("'cmd' too long");
      }
      step.text = command;
      return;
    }
    case MutateKind::SetKey:
    case MutateKind::SetCode:
      step.text = stored_part(reader.need_some_text("val"));
      return;
    case MutateKind::SetFlag:
      step.text = reader.need_flag(kMutatorWord);
      step.text += stored_part(read_flag_value(reader));
      return;
    case MutateKind::SetError:
      read_error(reader, box, step);
      return;
    case MutateKind::PrefixKey:
    case MutateKind::SetWord:
      step.text = reader.need_text("val");
      return;
    case MutateKind::TrimKey:
      step.left_bytes = read_trimmed_bytes(reader, "left");
      step.right_bytes = read_trimmed_bytes(reader, "right");
      return;
    case MutateKind::CopyWord:
    case MutateKind::ReplyBulk:
    case MutateKind::ReplyInteger:
      read_step_word(reader, step);
      return;
    case MutateKind::ReplyOk:
      return;
    case MutateKind::NothingThere:
      if (!reader.push("idx")) {
        box.is_for_redis = true;  // Redis has one null reply for all commands.
        return;
      }
      break;
    case MutateKind::CopyFlag:
      step.letter = reader.need_flag(kMutatorWord);
      break;
    default:
      break;
  }
  step.argument = read_argument_number(reader);
}

int make_mutator(lua_State* lua, bool writes_replies) {
  const int count = lua_gettop(lua);
  if (count == 0) {
    return raise(lua, "mutator failed to initialize, no steps given");
  }
  if (count > kStepsMax) {
    return raise(lua, "mutator ran out of stack space for results");
  }
  luaL_checkstack(lua, LUA_MINSTACK, nullptr);
  auto* const box =
      std::construct_at(static_cast<MutatorBox*>(lua_newuserdatauv(lua, sizeof(MutatorBox), 0)));
  box->writes_replies = writes_replies;
  set_box_type(lua, kMutator);
  for (int i = 1; i <= count; ++i) {
    luaL_checktype(lua, i, LUA_TTABLE);
    read_mutate_step(StepReader(lua, kMutatorWord, i), *box);
    lua_settop(lua, count + 1);
  }
  box->mutator.finish();
  return 1;
}

int make_request_mutator(lua_State* lua) {
  return make_mutator(lua, false);
}

int make_reply_mutator(lua_State* lua) {
  return make_mutator(lua, true);
}

/// Returns the argument at `index`. Numbers must have been converted to strings before.
MutateArgument argument_at(lua_State* lua, int index) {
  using Kind = MutateArgument::Kind;
  switch (lua_type(lua, index)) {
    case LUA_TNONE:
    case LUA_TNIL:
      return {};
    case LUA_TBOOLEAN:
      return {.kind = lua_toboolean(lua, index) != 0 ? Kind::True : Kind::Nothing};
    case LUA_TSTRING:
      return {.kind = Kind::Text, .text = text_at(lua, index)};
    default:
      break;
  }
  if (const RouteRequest* const request = request_at(lua, index)) {
    return {.kind = Kind::Request, .request = request};
  }
  if (const RouteReply* const reply = reply_at(lua, index)) {
    return {.kind = Kind::Reply, .reply = reply};
  }
  return {.kind = Kind::Other};
}

void read_arguments(lua_State* lua, Mutator& mutator) {
  const int last = std::min(lua_gettop(lua), kFirstMutatorArgument + kStepsMax);
  for (int i = kFirstMutatorArgument; i <= last; ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER) {
      lua_tolstring(lua, i, nullptr);  // This converts the number to a string in place.
    }
  }
  int index = kFirstMutatorArgument;
  for (MutateArgument& argument : mutator.arguments()) {
    argument = argument_at(lua, index);
    ++index;
  }
}

/// Whether `box` writes for Redis, because of its steps or because it copies from a Redis request
/// or reply. Sets `version` to the client's protocol version, if that is known.
bool writes_redis(MutatorBox& box, resp::Version& version) {
  bool is_for_redis = box.is_for_redis;
  for (const MutateArgument& argument : box.mutator.arguments()) {
    if (argument.kind == MutateArgument::Kind::Reply) {
      is_for_redis = is_for_redis || argument.reply->is_redis();
    } else if (argument.kind == MutateArgument::Kind::Request && argument.request->is_redis() &&
               !argument.request->is_empty()) {
      is_for_redis = true;
      version = argument.request->redis()->ask().version();
    }
  }
  return is_for_redis;
}

/// Raises `error` for an object that is full. As in memcached's proxy, an argument that does not
/// fit comes first, and makes the mutator return false.
int refuse_rendered(lua_State* lua, MutatorBox& box, const char* error) {
  resp::Version version = resp::Version::Two;
  if (writes_redis(box, version) || box.mutator.fits_arguments()) {
    return raise(lua, error);
  }
  lua_pushboolean(lua, 0);
  return 1;
}

int write_mutated_request(lua_State* lua, MutatorBox& box, RouteRequest& request) {
  read_arguments(lua, box.mutator);
  if (request.has_value()) {
    return refuse_rendered(lua, box, "mutator: request has already been rendered");
  }
  resp::Version version = resp::Version::Two;
  switch (writes_redis(box, version) ? box.mutator.write_command(request)
                                     : box.mutator.write(request)) {
    case MutateResult::Written:
      return 0;
    case MutateResult::Unusable:
      lua_pushboolean(lua, 0);
      return 1;
    case MutateResult::TooLong:
      return raise(lua, "mutator: new request is too long");
    case MutateResult::Malformed:
      break;
  }
  return raise(lua, "mutator: failed to parse new request");
}

int write_reply(lua_State* lua, MutatorBox& box, RouteReply& reply) {
  read_arguments(lua, box.mutator);
  if (!reply.is_empty() || reply.is_closed()) {
    return refuse_rendered(lua, box, "mutator: result has already been rendered");
  }
  resp::Version version = resp::Version::Two;
  switch (writes_redis(box, version) ? box.mutator.write_redis(reply, version)
                                     : box.mutator.write(reply)) {
    case MutateResult::Written:
      return 0;
    case MutateResult::Unusable:
      lua_pushboolean(lua, 0);
      return 1;
    default:
      return raise(lua, "mutator: failed to parse new result");
  }
}

int mutate(lua_State* lua) {
  constexpr const char* kWrongObject = "invalid argument to mutator object";
  auto* const box = static_cast<MutatorBox*>(box_at(lua, 1, kMutator));
  if (box == nullptr || box->is_over) {
    refuse_type(lua, 1, kMutator);
  }
  if (box->writes_replies) {
    const auto edit = edit_reply(lua, kMutatorTarget, kWrongObject);
    return edit.done(lua, write_reply(lua, *box, edit.object));
  }
  const auto edit = edit_request(lua, kMutatorTarget, kWrongObject);
  return edit.done(lua, write_mutated_request(lua, *box, edit.object));
}

int destroy_mutator(lua_State* lua) {
  auto* const box = static_cast<MutatorBox*>(box_at(lua, 1, kMutator));
  if (box != nullptr && !box->is_over) {
    box->is_over = true;
    box->mutator.~Mutator();
  }
  return 0;
}

constexpr luaL_Reg kMutatorMetamethods[] = {
    {"__call", mutate},
    {"__gc", destroy_mutator},
    {nullptr, nullptr},
};

}  // namespace

void define_mutators(lua_State* lua) {
  define_box_type(lua, kMutator, kNoFunctions, kMutatorMetamethods);
  lua_pushcfunction(lua, make_request_mutator);
  lua_setfield(lua, -2, "req_mutator_new");
  lua_pushcfunction(lua, make_reply_mutator);
  lua_setfield(lua, -2, "res_mutator_new");
}

}  // namespace kvferry::lua
