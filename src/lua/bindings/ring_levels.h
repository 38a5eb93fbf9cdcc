// Consistency levels as scripts write them: { read = "dc_one", write = "dc_quorum" }.
//
// Source: docs/lua.md, "With a ring". Threads: that of the Lua state.
#pragma once

#include "lua/stack.h"
#include "ring/topology/consistency.h"

namespace kvferry::lua {

/// `levels`, but for those that the table at `index` sets; raises on a word that is no level.
ring::LevelOverride read_ring_levels(lua_State* lua, int index, ring::LevelOverride levels);

}  // namespace kvferry::lua
