// Checks the type of a userdata quickly. luaL_checkudata interns the type's name on every call,
// while these functions use the address of a constant as the registry key.
// A box is such a userdata. Its type must have been defined in the state with define_box_type().
//
// Threads: the thread of the Lua state.
#pragma once

#include "lua/stack.h"

namespace kvferry::lua {

/// A userdata type. Each has one constant, whose address identifies it.
struct BoxType {
  const char* name;  // The name in error messages.
  /// The name for luaL_newmetatable. Unlike `name`, it must be unique.
  const char* registry_name;
};

/// Defines `type` as define_type() does.
inline void define_box_type(lua_State* lua, const BoxType& type, const luaL_Reg* methods,
                            const luaL_Reg* metamethods) {
  define_type(lua, type.registry_name, methods, metamethods);
  luaL_getmetatable(lua, type.registry_name);
  lua_pushstring(lua, type.name);
  lua_setfield(lua, -2, "__name");
  lua_rawsetp(lua, LUA_REGISTRYINDEX, &type);
}

/// Gives the userdata at the top of the stack the type `type`. It never raises.
inline void set_box_type(lua_State* lua, const BoxType& type) {
  lua_rawgetp(lua, LUA_REGISTRYINDEX, &type);
  lua_setmetatable(lua, -2);
}

/// Returns whether the value at `index` has the metatable of `type`. It never raises.
inline bool has_box_type(lua_State* lua, int index, const BoxType& type) {
  if (lua_getmetatable(lua, index) == 0) {
    return false;
  }
  lua_rawgetp(lua, LUA_REGISTRYINDEX, &type);
  const bool is_one = lua_rawequal(lua, -1, -2) != 0;
  lua_pop(lua, 2);
  return is_one;
}

/// Returns the userdata at `index` if it has `type`, and otherwise null. It never raises.
inline void* box_at(lua_State* lua, int index, const BoxType& type) {
  void* const box = lua_touserdata(lua, index);
  return box != nullptr && has_box_type(lua, index, type) ? box : nullptr;
}

/// Raises Lua's own error for an argument of another type.
[[noreturn]] inline void refuse_type(lua_State* lua, int index, const BoxType& type) {
  luaL_typeerror(lua, index, type.name);
  __builtin_unreachable();
}

}  // namespace kvferry::lua
