// string.find, string.match, string.gmatch and string.gsub, under the instruction budget.
// Lua's own matcher cannot be interrupted, so these versions charge their work to the limit on the
// instructions that a script may run.
//
// Threads: the thread of the Lua state.
#pragma once

#include <lua.hpp>

namespace kvferry::lua {

/// Replaces the four functions in the string library of `lua`, which must belong to a Vm. Results
/// and error texts are those of Lua 5.4.
void replace_pattern_functions(lua_State* lua);

}  // namespace kvferry::lua
