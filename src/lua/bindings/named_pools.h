// mcp.named_pool and mcp.ring: what the configuration file declares, for scripts.
//
// Source: docs/lua.md, "With pools of a YAML file". Threads: control.
#pragma once

#include "lua/stack.h"

namespace kvferry::lua {

/// Adds both functions to the table at the top of the stack of a ConfigState.
void define_named_pools(lua_State* lua);

}  // namespace kvferry::lua
