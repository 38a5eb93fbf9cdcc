// The `new` functions of mcp.dist_jump_hash and mcp.dist_ring_hash. mcp.pool recognises both
// without calling them, so they run only when a script's own `dist` wraps one.
//
// Source:   docs/reference/routelib.md, "Pools of backends".
// Lifetime: Each returns a userdata, and a pointer to the placement::ModuleDistribution in it.
// Threads:  the thread of the Lua state. Any thread may use the distribution, which is immutable.
#pragma once

#include <cstdint>

#include <lua.hpp>

#include "proxy/placement/placement_options.h"

namespace kvferry::lua {

/// Both take a list of backends, each with `id`, `addr` and `port`, and optional pool options.
int new_jump(lua_State* lua);
int new_ring(lua_State* lua);

/// Reads `omode` and `obuckets` from the table at stack position 2.
void read_ring_options(lua_State* lua, placement::RingNaming& naming, std::uint32_t& points);

}  // namespace kvferry::lua
