// Reads the options of mcp.pool that place keys: `dist`, `hash`, `seed`, `filter` and those of the
// hash ring. The table of options is argument 2, and invalid ones raise an error.
//
// Threads: the control thread.
#pragma once

#include "lua/stack.h"
#include "proxy/placement/placement_options.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::lua {

/// `options` must have its backends already, because a module's distribution is built from them.
void read_memcached_placement(lua_State* lua, pool::McpPoolOptions& options);
void read_redis_placement(lua_State* lua, placement::PlacementOptions& placement);

}  // namespace kvferry::lua
