// Commands that scripts make: mcp.resp_request() and mcp.resp_factory().
#include "lua/bindings/redis_objects.h"
#include "lua/boxes.h"
#include "lua/script_slot.h"
#include "lua/worker_state.h"

namespace kvferry::lua {

using request::RouteReply;
using request::RouteRequest;

namespace {

// The addresses of these two constants are mcp.ARG and mcp.ARG_REST.
constexpr char kArgumentMark = 0;
constexpr char kRestMark = 0;

bool is_mark(lua_State* lua, int index, const char& mark) {
  return lua_islightuserdata(lua, index) && lua_touserdata(lua, index) == &mark;
}

/// Returns the word at `index`: a string, a number, a request's first key or a reply's value.
std::string_view check_word(lua_State* lua, int index) {
  if (lua_isstring(lua, index) != 0) {
    return check_text(lua, index);
  }
  if (const RouteReply* const reply = reply_at(lua, index)) {
    return reply->value();
  }
  if (const RouteRequest* const request = request_at(lua, index)) {
    return request->key();
  }
  raise_format(lua, "a word of a command cannot be a %s", luaL_typename(lua, index));
}

/// Appends the words of the table at `index`. They stay on the stack, which keeps the views valid.
void append_table(lua_State* lua, int index, std::vector<std::string_view>& words) {
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, index));
  if (count > kRedisWordsMax) {
    raise(lua, "a command has too many words");
  }
  luaL_checkstack(lua, static_cast<int>(count) + LUA_MINSTACK, "words of a command");
  for (lua_Integer i = 1; i <= count; ++i) {
    lua_rawgeti(lua, index, i);
    words.push_back(check_word(lua, lua_gettop(lua)));
  }
}

/// Appends the arguments from `index` to `last`. If that is a single table, appends its elements.
void append_rest(lua_State* lua, int index, int last, std::vector<std::string_view>& words) {
  if (index == last && lua_istable(lua, index)) {
    append_table(lua, index, words);
    return;
  }
  for (int i = index; i <= last; ++i) {
    words.push_back(check_word(lua, i));
  }
}

std::vector<std::string_view>& begin_words(lua_State* lua) {
  std::vector<std::string_view>& words = Vm::owner_of<WorkerState>(lua).redis_scratch().words;
  words.clear();
  return words;
}

void fill(lua_State* lua, const Edit<RouteRequest>& edit,
          const std::vector<std::string_view>& words) {
  // The command is given its client's context later, when it is sent.
  edit.object.begin_command().assign(words, {});
  edit.done(lua, 0);
}

int build_redis_request(lua_State* lua) {
  const int last = lua_gettop(lua);
  const auto made = push_empty_request(lua);
  std::vector<std::string_view>& words = begin_words(lua);
  append_rest(lua, 1, last, words);
  if (words.empty()) {
    return raise(lua, "mcp.resp_request: the command name is missing");
  }
  fill(lua, made, words);
  lua_settop(lua, last + 1);
  return 1;
}

// A factory is a closure over the table of its words.

constexpr int kTarget = 1;
constexpr int kFirstArgument = 2;

int run_factory(lua_State* lua) {
  const auto target = edit_own_request(lua, kTarget);
  const int last = lua_gettop(lua);
  int next = kFirstArgument;
  std::vector<std::string_view>& words = begin_words(lua);
  const int texts = lua_upvalueindex(1);
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, texts));
  for (lua_Integer i = 1; i <= count; ++i) {
    lua_rawgeti(lua, texts, i);
    if (is_mark(lua, -1, kRestMark)) {
      lua_pop(lua, 1);
      append_rest(lua, next, last, words);
      next = last + 1;
      break;
    }
    if (is_mark(lua, -1, kArgumentMark)) {
      if (next > last) {
        return raise(lua, "a command from mcp.resp_factory lacks an argument");
      }
      words.push_back(check_word(lua, next++));
    } else {
      words.push_back(text_at(lua, -1));  // The closure keeps the string alive.
    }
    lua_pop(lua, 1);
  }
  if (next <= last) {
    return raise(lua, "a command from mcp.resp_factory has too many arguments");
  }
  fill(lua, target, words);
  return 0;
}

int make_factory(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) {
    return raise(lua, "mcp.resp_factory: the command name is missing");
  }
  lua_createtable(lua, count, 0);
  for (int i = 1; i <= count; ++i) {
    const bool is_rest = is_mark(lua, i, kRestMark);
    if (is_rest && i != count) {
      return raise(lua, "mcp.resp_factory: mcp.ARG_REST must be the last word");
    }
    if (!is_rest && !is_mark(lua, i, kArgumentMark)) {
      check_text(lua, i);  // This converts a number to a string.
    }
    lua_pushvalue(lua, i);
    lua_rawseti(lua, -2, i);
  }
  lua_pushcclosure(lua, &run_factory, 1);
  return 1;
}

}  // namespace

void define_redis_requests(lua_State* lua) {
  lua_pushcfunction(lua, &build_redis_request);
  lua_setfield(lua, -2, "resp_request");
  lua_pushcfunction(lua, &make_factory);
  lua_setfield(lua, -2, "resp_factory");
  lua_pushlightuserdata(lua, const_cast<char*>(&kArgumentMark));
  lua_setfield(lua, -2, "ARG");
  lua_pushlightuserdata(lua, const_cast<char*>(&kRestMark));
  lua_setfield(lua, -2, "ARG_REST");
}

}  // namespace kvferry::lua
