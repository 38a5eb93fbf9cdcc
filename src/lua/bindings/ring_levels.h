// Reads a ring's consistency levels from a table like { read = "dc_one", write = "dc_quorum" }.
//
// Source:  docs/lua.md, "With a ring".
// Threads: the thread of the Lua state.
#pragma once

#include "lua/stack.h"
#include "ring/topology/consistency.h"

namespace kvferry::lua {

/// Returns `levels`, overridden by the table at `index`. Raises for an unknown level.
ring::LevelOverride read_ring_levels(lua_State* lua, int index, ring::LevelOverride levels);

}  // namespace kvferry::lua
