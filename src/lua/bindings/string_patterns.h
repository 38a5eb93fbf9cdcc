// string.find, string.match, string.gmatch and string.gsub, under the instruction budget.
#pragma once

#include <lua.hpp>

namespace kvferry::lua {

/// Replaces the four functions in the string library of `lua`, which must belong to a Vm. Results
/// and error texts are those of Lua 5.4.
void replace_pattern_functions(lua_State* lua);

}  // namespace kvferry::lua
