// Loads Lua files as editors save them, and names the invisible character behind a syntax error.
//
// Threads: any thread; loading blocks.
#pragma once

#include <lua.hpp>

namespace kvferry::lua {

/// Like luaL_loadfilex(), pushes the compiled file and returns LUA_OK, or pushes a message and
/// returns an error code. It also reads the encodings that base::decode_text() can decode.
int load_script_file(lua_State* lua, const char* path, const char* mode);

/// Makes dofile, loadfile and require use load_script_file().
void replace_file_loaders(lua_State* lua);

}  // namespace kvferry::lua
