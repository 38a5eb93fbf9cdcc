// Scripts may keep fields of their own in a table of options, so an unknown field is no error.
// These warnings cover the fields that were clearly meant as options.
//
// Threads: the control thread, which runs the configuration's Lua state.
#pragma once

#include <optional>

#include "config/pools/pool_reader.h"
#include "lua/stack.h"

namespace kvferry::lua {

/// Checks the table at the positive `index`, which is the argument of mcp.backend.
void warn_of_idle_backend_options(lua_State* lua, int index);

/// Does the same for the options of mcp.pool. `redis_kind` is unset for a memcached pool.
void warn_of_idle_pool_options(lua_State* lua, int index,
                               std::optional<backend::TopologyKind> redis_kind);

}  // namespace kvferry::lua
