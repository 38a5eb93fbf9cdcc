// These helpers give bindings access to the Lua stack.
//
// Lua raises errors with longjmp, which skips destructors. A binding may therefore have only views,
// numbers and references as locals across a call that can raise: luaL_check*, lua_push* of texts
// and tables, and raise(). Work that needs a std::string belongs in a function that calls no Lua.
//
// Threads: the thread of the Lua state.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include <lua.hpp>

namespace kvferry::lua {

/// Raises `text` as a Lua error without a position, as memcached's proxy does. It never returns;
/// the return type allows `return raise(...)`.
[[noreturn]] int raise(lua_State* lua, std::string_view text);
/// Does the same with a format of lua_pushfstring.
[[noreturn]] int raise_format(lua_State* lua, const char* format, ...)
    __attribute__((format(printf, 2, 3)));

/// Returns a string argument. A number is converted in place, as by luaL_checklstring.
/// It raises for any other value. The view is valid while the value stays on the stack.
inline std::string_view check_text(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
/// Returns the value at `index`, which must be a string. The view is valid while Lua refers to it.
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

/// Pushes a table whose keys ("k") or values ("v") are weak.
inline void push_weak_table(lua_State* lua, const char* mode) {
  lua_newtable(lua);
  lua_newtable(lua);
  lua_pushstring(lua, mode);
  lua_setfield(lua, -2, "__mode");
  lua_setmetatable(lua, -2);
}

/// A constant of `mcp`.
struct NamedNumber {
  const char* name;
  lua_Integer number;
};

/// Pushes `text`, or nil if it is empty. Returns 1, for a binding to return.
inline int push_text_or_nil(lua_State* lua, std::string_view text) {
  if (text.empty()) {
    lua_pushnil(lua);
  } else {
    push_text(lua, text);
  }
  return 1;
}

/// The message handler for protected calls. It appends a traceback to a string error.
inline int add_traceback(lua_State* lua) {
  if (lua_type(lua, 1) == LUA_TSTRING) {
    luaL_traceback(lua, lua, lua_tostring(lua, 1), 1);
  }
  return 1;
}

}  // namespace kvferry::lua
