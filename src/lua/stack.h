// How bindings talk to Lua's stack.
//
// Lua raises by longjmp, which skips destructors. So a binding (int f(lua_State*)) has only views,
// numbers and references as locals wherever it calls something of Lua that may raise: luaL_check*,
// lua_push* of texts and tables, raise(). What needs a std::string is done in a function of its own
// that calls no Lua.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include <lua.hpp>

namespace kvferry::lua {

/// Raises `text` as a Lua error, without the place, as memcached's proxy does. Never returns; the
/// type suits `return raise(...)`.
[[noreturn]] int raise(lua_State* lua, std::string_view text);
/// The same with a printf format of Lua's kind (lua_pushfstring).
[[noreturn]] int raise_format(lua_State* lua, const char* format, ...)
    __attribute__((format(printf, 2, 3)));

/// A string argument; numbers are converted in place, as luaL_checklstring does it.
inline std::string_view check_text(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
/// The string at `index`, which is known to be one. Valid while the value is on the stack or
/// referenced.
inline std::string_view text_at(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* bytes = lua_tolstring(lua, index, &size);
  return {bytes, size};
}
inline void push_text(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.data(), text.size());
}

/// Defines type `name`: a metatable with `methods` (ended by an empty entry) as __index. Leaves
/// nothing on the stack.
void define_type(lua_State* lua, const char* name, const luaL_Reg* methods,
                 const luaL_Reg* metamethods);

/// For a type without methods, or without metamethods.
inline constexpr luaL_Reg kNoFunctions[] = {{nullptr, nullptr}};

/// Pushes a userdata of the type `name` that holds a new T. T's constructor must not call Lua.
template <typename T, typename... Arguments>
T& push_userdata(lua_State* lua, const char* name, const Arguments&... arguments) {
  T* const object =
      std::construct_at(static_cast<T*>(lua_newuserdatauv(lua, sizeof(T), 0)), arguments...);
  luaL_setmetatable(lua, name);
  return *object;
}
/// The __gc metamethod of a userdata that holds a T.
template <typename T>
int collect(lua_State* lua) {
  std::destroy_at(static_cast<T*>(lua_touserdata(lua, 1)));
  return 0;
}
template <typename T>
inline constexpr luaL_Reg kCollected[] = {{"__gc", &collect<T>}, {nullptr, nullptr}};

/// If the table at `index` has the field `name`, calls `take` with the value on top of the stack.
template <typename Take>
void with_field(lua_State* lua, int index, const char* name, Take take) {
  if (lua_getfield(lua, index, name) != LUA_TNIL) {
    take();
  }
  lua_pop(lua, 1);
}

/// A constant of `mcp`.
struct NamedNumber {
  const char* name;
  lua_Integer number;
};

/// Pushes `text`, or nil for an empty one. Gives 1, for a binding to return.
inline int push_text_or_nil(lua_State* lua, std::string_view text) {
  if (text.empty()) {
    lua_pushnil(lua);
  } else {
    push_text(lua, text);
  }
  return 1;
}

/// The message handler of protected calls: errors that are texts get the stack of calls.
inline int add_traceback(lua_State* lua) {
  if (lua_type(lua, 1) == LUA_TSTRING) {
    luaL_traceback(lua, lua, lua_tostring(lua, 1), 1);
  }
  return 1;
}

}  // namespace kvferry::lua
