// The globals of a script: the libraries that Redis 7.0 offers, apart from cmsgpack and struct.
//
// Threads: Call these within Sandbox::guard().
#pragma once

#include "store/script/lua/api.h"

namespace kvferry::script {

/// Fills the globals of a new state, and makes them read-only for scripts. Pushes the table behind
/// them, which stays writable.
void open_globals(lua_State* lua);

/// Pushes the table `redis`.
void push_redis_library(lua_State* lua);
/// Puts find, match, gmatch and gsub into the table on top of the stack. Lua's own can neither be
/// stopped nor limit their recursion.
void set_pattern_functions(lua_State* lua);

}  // namespace kvferry::script
