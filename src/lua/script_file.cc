#include "lua/script_file.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <fmt/format.h>
#include <string>
#include <string_view>
#include <sys/stat.h>

#include "core/base/text_file.h"
#include "lua/stack.h"

namespace kvferry::lua {
namespace {

/// Text to append to an error. A std::string would leak, because Lua may raise while it exists.
using ErrorNote = std::array<char, 512>;

void set_note(ErrorNote& note, std::string_view text) {
  note[text.copy(note.data(), note.size() - 1)] = '\0';
}

/// Loads the decoded text of the file, in place of the error at the top of the stack. This raises
/// no Lua error.
int load_decoded_file(lua_State* lua, const char* path, const char* mode, ErrorNote& note) {
  const base::Result<std::string> text = base::read_text_file(path, kDecodedScriptBytesMax);
  if (!text) {
    set_note(note, ": " + text.error().text());
    return LUA_ERRSYNTAX;
  }
  std::string_view source = *text;
  if (source.starts_with('#')) {  // The line end is kept, so line numbers stay right.
    source.remove_prefix(std::min(source.find('\n'), source.size()));
  }
  lua_pop(lua, 1);
  const std::string name = std::string("@") + path;
  return luaL_loadbufferx(lua, source.data(), source.size(), name.c_str(), mode);
}

/// A pipe cannot be read a second time.
bool can_read_again(const char* path) {
  struct stat status{};
  return path != nullptr && stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

int count_file_results(lua_State* lua, int /*status*/, lua_KContext /*context*/) {
  return lua_gettop(lua) - 1;
}

/// Implements dofile([path]).
int run_script_file(lua_State* lua) {
  lua_settop(lua, 1);
  if (load_script_file(lua, luaL_optstring(lua, 1, nullptr), nullptr) != LUA_OK) {
    return lua_error(lua);
  }
  lua_callk(lua, 0, LUA_MULTRET, 0, &count_file_results);
  return count_file_results(lua, LUA_OK, 0);
}

/// Implements loadfile([path [, mode [, environment]]]).
int compile_script_file(lua_State* lua) {
  const bool has_environment = lua_gettop(lua) >= 3;
  const char* const path = luaL_optstring(lua, 1, nullptr);
  if (load_script_file(lua, path, luaL_optstring(lua, 2, nullptr)) != LUA_OK) {
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
  }
  if (has_environment) {
    lua_pushvalue(lua, 3);
    if (lua_setupvalue(lua, -2, 1) == nullptr) {
      lua_pop(lua, 1);
    }
  }
  return 1;
}

/// The searcher of require for Lua files. Its upvalues are `package` and package.searchpath.
int search_script_module(lua_State* lua) {
  const char* const name = luaL_checkstring(lua, 1);
  lua_pushvalue(lua, lua_upvalueindex(2));
  lua_pushvalue(lua, 1);
  if (lua_getfield(lua, lua_upvalueindex(1), "path") != LUA_TSTRING) {
    return luaL_error(lua, "'package.path' must be a string");
  }
  lua_call(lua, 2, 2);
  const char* const path = lua_tostring(lua, -2);
  if (path == nullptr) {
    return 1;  // The list of the files that were tried.
  }
  if (load_script_file(lua, path, nullptr) != LUA_OK) {
    return luaL_error(lua, "error loading module '%s' from file '%s':\n\t%s", name, path,
                      lua_tostring(lua, -1));
  }
  lua_pushstring(lua, path);
  return 2;
}

}  // namespace

int load_script_file(lua_State* lua, const char* path, const char* mode) {
  // Lua itself reads precompiled files, and UTF-8 with any line ends and one byte order mark.
  const int first_status = luaL_loadfilex(lua, path, mode);
  if (first_status != LUA_ERRSYNTAX || !can_read_again(path)) {
    return first_status;
  }
  ErrorNote note{};
  const int status = load_decoded_file(lua, path, mode, note);
  if (note.front() != '\0') {
    lua_pushstring(lua, note.data());
    lua_concat(lua, 2);
  }
  return status;
}

void replace_file_loaders(lua_State* lua) {
  constexpr lua_Integer kScriptSearcher = 2;  // Its index in package.searchers.
  lua_register(lua, "dofile", &run_script_file);
  lua_register(lua, "loadfile", &compile_script_file);
  lua_getglobal(lua, LUA_LOADLIBNAME);
  lua_getfield(lua, -1, "searchers");
  lua_insert(lua, -2);
  lua_getfield(lua, -1, "searchpath");
  lua_pushcclosure(lua, &search_script_module, 2);
  lua_rawseti(lua, -2, kScriptSearcher);
  lua_pop(lua, 1);
}

}  // namespace kvferry::lua
