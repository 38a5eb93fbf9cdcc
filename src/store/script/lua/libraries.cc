// Redis patches Lua to have read-only tables. Here a script sees a view instead: an empty table
// whose metatable reads from the real one and refuses writes. The registry maps each view to its
// table, so that the functions which ignore metatables can treat views alike.
#include "store/script/lua/libraries.h"

#include <algorithm>
#include <array>
#include <climits>
#include <cmath>
#include <cstdint>
#include <initializer_list>
#include <string_view>

#include "store/script/interpreter.h"
#include "store/script/lua/sandbox.h"

namespace kvferry::script {
namespace {

constexpr const char* kReadOnlyError = "Attempt to modify a readonly table";

/// Replaces the function `name` in the table on top of the stack with `wrapper`, which may use
/// call_original(). The wrapper shares the original's upvalue.
void wrap(lua_State* lua, const char* name, lua_CFunction wrapper) {
  lua_getfield(lua, -1, name);
  if (lua_getupvalue(lua, -1, 1) == nullptr) {
    lua_pushnil(lua);
  }
  lua_insert(lua, -2);
  lua_pushcclosure(lua, wrapper, 2);
  lua_setfield(lua, -2, name);
}

int call_original(lua_State* lua) {
  return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

void set_function(lua_State* lua, const char* name, lua_CFunction function) {
  lua_pushcclosure(lua, function, 0);
  lua_setfield(lua, -2, name);
}

// Views

/// Replaces the table on top of the stack with a view of it.
void make_view(lua_State* lua) {
  lua_newtable(lua);
  lua_newtable(lua);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  set_function(lua, "__newindex",
               [](lua_State* thread) { return luaL_error(thread, kReadOnlyError); });
  lua_setmetatable(lua, -2);
  lua_pushvalue(lua, -1);
  lua_pushvalue(lua, -3);
  lua_rawset(lua, LUA_REGISTRYINDEX);
  lua_remove(lua, -2);
}

/// If the first argument is a view, this replaces it with its table and returns true.
bool look_behind_view(lua_State* lua) {
  if (!lua_istable(lua, 1)) {
    return false;
  }
  lua_pushvalue(lua, 1);
  lua_rawget(lua, LUA_REGISTRYINDEX);
  if (lua_isnil(lua, -1)) {
    lua_pop(lua, 1);
    return false;
  }
  lua_replace(lua, 1);
  return true;
}

int read_raw(lua_State* lua) {
  look_behind_view(lua);
  return call_original(lua);
}

void refuse_view(lua_State* lua) {
  if (look_behind_view(lua)) {
    lua_pushstring(lua, kReadOnlyError);
    lua_error(lua);
  }
}

int write_raw(lua_State* lua) {
  refuse_view(lua);
  return call_original(lua);
}

/// Returns the global `next`, which knows views, in place of Lua's own.
int pairs_with_views(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_getglobal(lua, "next");
  lua_pushvalue(lua, 1);
  lua_pushnil(lua);
  return 3;
}

/// Lets scripts see a view of the metatable of the value on top of the stack, with the same
/// __index. A table in that field must be a view already.
void protect_metatable(lua_State* lua, int shown_index) {
  lua_getmetatable(lua, -1);
  lua_newtable(lua);
  lua_pushvalue(lua, shown_index);
  lua_setfield(lua, -2, "__index");
  make_view(lua);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 1);
}

int on_missing_global(lua_State* lua) {
  lua_settop(lua, 2);
  const std::string_view name = text_at(lua, 2);
  luaL_where(lua, 1);
  lua_pushfstring(lua, "Script attempted to access nonexistent global variable '%s'",
                  lua_isstring(lua, 2) != 0 ? lua_tostring(lua, 2) : "?");
  if (name == "cmsgpack" || name == "struct") {
    push_text(lua, " (kvferry: this store lacks that library; for it, ");
    push_text(lua, kRedisAdvice);
    push_text(lua, ")");
  }
  lua_concat(lua, lua_gettop(lua) - 2);
  return lua_error(lua);
}

// The base library

/// As in Redis, the error of a command reaches the caller of pcall() as a string.
int protected_call(lua_State* lua) {
  const int count = call_original(lua);
  if (lua_toboolean(lua, 1) != 0) {
    return count;
  }
  if (Sandbox::current().run.is_interrupted) {
    return lua_error(lua);
  }
  if (lua_istable(lua, -1) && push_field(lua, "err", LUA_TSTRING)) {
    lua_remove(lua, -2);
  }
  return count;
}

int return_compiled(lua_State* lua, std::string_view code, const char* name) {
  if (Sandbox::current().load(lua, code, name) == 0) {
    return 1;
  }
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int load_string(lua_State* lua) {
  const std::string_view code = check_text(lua, 1);
  return return_compiled(lua, code, luaL_optstring(lua, 2, lua_tostring(lua, 1)));
}

/// Collects all pieces first, because no script may run while Lua's compiler does.
int load_pieces(lua_State* lua) {
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  luaL_Buffer code;  // NOLINT(cppcoreguidelines-pro-type-member-init): the next line does it.
  luaL_buffinit(lua, &code);
  for (;;) {
    lua_pushvalue(lua, 1);
    lua_call(lua, 0, 1);
    if (text_at(lua, -1).empty()) {
      break;
    }
    luaL_addvalue(&code);
  }
  lua_pop(lua, 1);
  luaL_pushresult(&code);
  return return_compiled(lua, text_at(lua, -1), name);
}

/// Lua's own check of the count overflows.
int unpack_checked(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = static_cast<int>(luaL_optinteger(lua, 2, 1));
  const std::int64_t last =
      static_cast<int>(luaL_optinteger(lua, 3, static_cast<lua_Integer>(lua_objlen(lua, 1))));
  return last - first >= LUAI_MAXCSTACK ? luaL_error(lua, "too many results to unpack")
                                        : call_original(lua);
}

/// Wraps a function that changes a setting of the whole state.
int change_setting(lua_State* lua) {
  Sandbox::current().spoil();
  return call_original(lua);
}

int control_collector(lua_State* lua) {
  const std::string_view option = before_nul(text_at(lua, 1));
  return option == "stop" || option.starts_with("set") ? change_setting(lua) : call_original(lua);
}

void adapt_base(lua_State* lua) {
  for (const char* const name : {"dofile", "getfenv", "loadfile", "newproxy", "print", "setfenv"}) {
    lua_pushnil(lua);
    lua_setfield(lua, -2, name);
  }
  wrap(lua, "collectgarbage", &control_collector);
  wrap(lua, "getmetatable", &read_raw);
  wrap(lua, "next", &read_raw);
  wrap(lua, "pcall", &protected_call);
  wrap(lua, "rawget", &read_raw);
  wrap(lua, "rawset", &write_raw);
  wrap(lua, "setmetatable", &write_raw);
  wrap(lua, "unpack", &unpack_checked);
  set_function(lua, "load", &load_pieces);
  set_function(lua, "loadstring", &load_string);
  set_function(lua, "pairs", &pairs_with_views);
}

// Tables, strings and bits

/// One move can rehash the table, and Lua's own loops cannot be stopped between two of them.
void move_element(lua_State* lua, int from, int to) {
  Sandbox::current().check();
  lua_rawgeti(lua, 1, from);
  lua_rawseti(lua, 1, to);
}

int check_length(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  return static_cast<int>(std::min<std::size_t>(lua_objlen(lua, 1), INT_MAX - 1));
}

int insert_checked(lua_State* lua) {
  if (lua_gettop(lua) != 3) {
    return write_raw(lua);
  }
  refuse_view(lua);
  const int length = check_length(lua);
  const int position = static_cast<int>(luaL_checkinteger(lua, 2));
  for (int to = length + 1; to > position; --to) {
    move_element(lua, to - 1, to);
  }
  lua_rawseti(lua, 1, position);
  return 0;
}

int remove_checked(lua_State* lua) {
  const int length = check_length(lua);
  const int position = static_cast<int>(luaL_optinteger(lua, 2, length));
  if (position < 1 || position > length) {
    return 0;
  }
  lua_rawgeti(lua, 1, position);
  for (int to = position; to < length; ++to) {
    move_element(lua, to + 1, to);
  }
  lua_pushnil(lua);
  lua_rawseti(lua, 1, length);
  return 1;
}

/// Always gives Lua a function to compare with, because the hook runs at each call of one.
int sort_checked(lua_State* lua) {
  if (lua_istable(lua, 1) && lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    const lua_CFunction is_less = [](lua_State* thread) {
      lua_pushboolean(thread, lua_lessthan(thread, 1, 2));
      return 1;
    };
    lua_pushcclosure(lua, is_less, 0);
  }
  return call_original(lua);
}

void adapt_table(lua_State* lua) {
  wrap(lua, "insert", &insert_checked);
  set_function(lua, "remove", &remove_checked);
  wrap(lua, "sort", &sort_checked);
}

/// Lua would repeat an empty string billions of times.
int repeat_checked(lua_State* lua) {
  const std::size_t bytes = check_text(lua, 1).size();
  const int count = static_cast<int>(luaL_checkinteger(lua, 2));
  if (bytes == 0 || count <= 0) {
    push_text(lua, {});
    return 1;
  }
  if (bytes * static_cast<std::size_t>(count) > Sandbox::current().memory_bytes_max()) {
    Sandbox::current().stop(Ending::OutOfMemory);
  }
  return call_original(lua);
}

void adapt_string(lua_State* lua) {
  wrap(lua, "rep", &repeat_checked);
  set_pattern_functions(lua);
}

/// The library would negate the lowest width, and write outside its buffer.
int to_hex_checked(lua_State* lua) {
  if (lua_isnone(lua, 2)) {
    return call_original(lua);
  }
  constexpr double kWordValues = 4294967296.0;
  const double width = std::nearbyint(luaL_checknumber(lua, 2));
  const double wrapped = std::isfinite(width) ? std::remainder(width, kWordValues) : 0;
  lua_pushnumber(lua, std::abs(wrapped) > INT_MAX ? -INT_MAX : wrapped);
  lua_replace(lua, 2);
  return call_original(lua);
}

void adapt_bit(lua_State* lua) {
  wrap(lua, "tohex", &to_hex_checked);
}

void adapt_json(lua_State* lua) {
  for (const char* const name : {"decode_invalid_numbers", "decode_max_depth",
                                 "encode_invalid_numbers", "encode_keep_buffer", "encode_max_depth",
                                 "encode_number_precision", "encode_sparse_array"}) {
    wrap(lua, name, &change_setting);
  }
}

// Random numbers. The generator is POSIX's lrand48(), so a seed gives the same numbers as in Redis.

double next_random_fraction(Sandbox& sandbox) {
  constexpr std::uint64_t kMultiplier = 0x5DEECE66D;
  constexpr std::uint64_t kIncrement = 0xB;
  constexpr std::uint64_t kStateMask = (std::uint64_t{1} << 48U) - 1;
  constexpr unsigned kHiddenBits = 17;
  std::uint64_t& state = sandbox.run.seeded_random ? *sandbox.run.seeded_random : sandbox.random;
  state = ((state * kMultiplier) + kIncrement) & kStateMask;
  return static_cast<double>((state >> kHiddenBits) % INT_MAX) / INT_MAX;
}

int draw_random(lua_State* lua) {
  const double fraction = next_random_fraction(Sandbox::current());
  const int count = lua_gettop(lua);
  if (count == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  if (count > 2) {
    return luaL_error(lua, "wrong number of arguments");
  }
  const double low = count == 1 ? 1 : static_cast<int>(luaL_checkinteger(lua, 1));
  const double high = static_cast<int>(luaL_checkinteger(lua, count));
  if (low > high) {
    return luaL_argerror(lua, count, "interval is empty");
  }
  lua_pushnumber(lua, std::floor(fraction * (high - low + 1)) + low);
  return 1;
}

/// The seed lasts until the script ends.
int seed_random(lua_State* lua) {
  constexpr unsigned kLowBits = 16;
  constexpr std::uint64_t kLowWord = 0x330E;
  const std::uint64_t seed = static_cast<std::uint32_t>(luaL_checkinteger(lua, 1));
  Sandbox::current().run.seeded_random = (seed << kLowBits) | kLowWord;
  return 0;
}

void adapt_math(lua_State* lua) {
  set_function(lua, "random", &draw_random);
  set_function(lua, "randomseed", &seed_random);
}

struct Library {
  const char* name;
  lua_CFunction open;
  void (*adapt)(lua_State*);
};

constexpr std::array<Library, 5> kLibraries = {{{"table", &luaopen_table, &adapt_table},
                                                {"string", &luaopen_string, &adapt_string},
                                                {"math", &luaopen_math, &adapt_math},
                                                {"bit", &luaopen_bit, &adapt_bit},
                                                {"cjson", &luaopen_cjson, &adapt_json}}};

void push_opened(lua_State* lua, lua_CFunction open) {
  lua_pushcclosure(lua, open, 0);
  lua_call(lua, 0, 1);
}

/// Pops a table, and makes a view of it the global `name`.
void publish_library(lua_State* lua, const char* name) {
  make_view(lua);
  lua_setglobal(lua, name);
}

}  // namespace

void open_globals(lua_State* lua) {
  push_opened(lua, &luaopen_base);
  adapt_base(lua);
  const int globals = lua_gettop(lua);
  for (const Library& library : kLibraries) {
    push_opened(lua, library.open);
    library.adapt(lua);
    publish_library(lua, library.name);
  }
  lua_getglobal(lua, "coroutine");
  publish_library(lua, "coroutine");
  push_redis_library(lua);
  publish_library(lua, "redis");

  lua_getglobal(lua, "string");
  push_text(lua, {});
  protect_metatable(lua, globals + 1);
  lua_settop(lua, globals);

  lua_pushcclosure(lua, &on_missing_global, 0);
  lua_pushvalue(lua, globals);
  lua_newtable(lua);
  lua_pushvalue(lua, globals + 1);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
  protect_metatable(lua, globals + 1);

  make_view(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, globals, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
  lua_settop(lua, globals);
}

}  // namespace kvferry::script
