// Loads Lua files as editors save them, and names the invisible character behind a syntax error.
//
// Threads: any thread; loading blocks.
#pragma once

#include <cstddef>

#include <lua.hpp>

namespace kvferry::lua {

/// A larger file that fails to load is not read again, and keeps Lua's own error.
inline constexpr std::size_t kDecodedScriptBytesMax = std::size_t{64} << 20;

/// Like luaL_loadfilex(), pushes the compiled file and returns LUA_OK, or pushes a message and
/// returns an error code. It also reads the encodings that base::decode_text() can decode.
int load_script_file(lua_State* lua, const char* path, const char* mode);

/// Makes dofile, loadfile and require use load_script_file().
void replace_file_loaders(lua_State* lua);

}  // namespace kvferry::lua
