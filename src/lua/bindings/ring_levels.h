// Reads a ring's consistency levels from a table like { read = "dc_one", write = "dc_quorum" }.
//
// Source:  docs/lua.md, "With a ring".
// Threads: the thread of the Lua state.
#pragma once

#include "lua/stack.h"
#include "ring/topology/consistency.h"

namespace kvferry::lua {

/// Returns `levels`, overridden by the table at stack position `index`. A level determines how
/// many replicas must answer. Raises a Lua error if the value is not a table or a level is unknown.
ring::LevelOverride read_ring_levels(lua_State* lua, int index, ring::LevelOverride levels);

}  // namespace kvferry::lua
