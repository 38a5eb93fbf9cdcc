// The C interface of Lua 5.1, under the names that cmake/KvferryScriptLua.cmake has given it.
//
// Errors:  Nearly every function of Lua can leave by longjmp. While one runs, no frame of this
//          folder may therefore hold an object with a destructor.
#pragma once

#include <cstddef>
#include <lua51_names.h>
#include <string_view>

extern "C" {
#include <lauxlib.h>
#include <lualib.h>

#include <lua.h>

int luaopen_bit(lua_State* lua);
int luaopen_cjson(lua_State* lua);
}

namespace kvferry::script {

inline void push_text(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}

/// Turns a number into a string in place. Any other value that is no string gives "".
inline std::string_view text_at(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = lua_tolstring(lua, index, &size);
  return bytes == nullptr ? "" : std::string_view(bytes, size);
}

inline std::string_view check_text(lua_State* lua, int argument) {
  std::size_t size = 0;
  const char* const bytes = luaL_checklstring(lua, argument, &size);
  return {bytes, size};
}

/// Redis and Lua 5.1 treat some strings as C strings.
inline std::string_view before_nul(std::string_view text) {
  return text.substr(0, text.find('\0'));
}

/// If the table on top of the stack has a field `name` of `type`, this pushes it and returns true.
/// It calls no metamethod.
inline bool push_field(lua_State* lua, std::string_view name, int type) {
  push_text(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) {
    return true;
  }
  lua_pop(lua, 1);
  return false;
}

/// Pushes a table with one field, such as {err = text}.
inline void push_wrapped(lua_State* lua, const char* name, std::string_view text) {
  lua_createtable(lua, 0, 1);
  push_text(lua, text);
  lua_setfield(lua, -2, name);
}

}  // namespace kvferry::script
