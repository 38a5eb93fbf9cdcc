// The options of mcp.pool for a Redis Cluster, for Sentinels and for fixed groups.
//
// Errors: each function raises a Lua error for options that are invalid or have no effect.
// Threads: control.
#pragma once

#include "lua/bindings/redis_pools.h"
#include "lua/stack.h"

namespace kvferry::lua {

/// Begins a group for the list of backends at the top of the stack.
void begin_redis_group(lua_State* lua, backend::PoolOptions& pool);
/// Adds `backend`, which add_redis_backend() has just taken, to the latest group.
void add_to_redis_group(lua_State* lua, const ScriptBackend& backend, backend::PoolOptions& pool);
/// Reads the options at 2 that depend on the pool's topology kind. The pool's backends and its
/// placement must have been read.
void read_redis_topology(lua_State* lua, backend::PoolOptions& pool);

}  // namespace kvferry::lua
