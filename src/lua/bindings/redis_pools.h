// The Redis side of mcp.backend and mcp.pool. Pool options go through the key tables of
// config/keys.
//
// A backend's timeouts and login apply to its whole pool, so all backends of a pool must agree.
// Source:    docs/lua.md, "Use Redis"; docs/reference/routelib.md, "Backends" and "Pools of
// backends". Errors:    each function raises a Lua error for invalid options. Threads:   the
// control thread, which runs the configuration's Lua state.
#pragma once

#include <cstdint>
#include <string>

#include "lua/config_value.h"
#include "lua/stack.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::lua {

/// The object that mcp.backend returns.
struct ScriptBackend : pool::McpBackendOptions {
  explicit ScriptBackend(const pool::McpBackendOptions& defaults)
      : pool::McpBackendOptions(defaults) {}

  // The other members apply only to Redis servers.
  bool is_redis = false;
  std::string user;
  std::string password;
  std::uint32_t database = 0;  // The database that clients see as 0.
  std::uint32_t weight = 1;
  std::string zone;  // The zone and the role apply to members of a group.
  std::string role;
};

/// Reads the fields that only backends with protocol = "redis" have, from the table at stack
/// position 1.
void read_redis_backend(lua_State* lua, ScriptBackend& backend);
/// Adds `backend` to the pool. Its settings must match those of the earlier backends.
void add_redis_backend(lua_State* lua, const ScriptBackend& backend, backend::PoolOptions& pool);
/// Begins a group for the list of backends at the top of the stack.
void begin_redis_group(lua_State* lua, backend::PoolOptions& pool);
/// Adds `backend`, which add_redis_backend() has just taken, to the latest group.
void add_to_redis_group(lua_State* lua, const ScriptBackend& backend, backend::PoolOptions& pool);
/// Reads the options at stack position 2. The pool's topology kind, backends and placement must be
/// set.
void read_redis_pool(lua_State* lua, backend::PoolOptions& pool);
/// Defines the userdata type that read_redis_pool() needs.
void define_redis_pools(lua_State* lua);

}  // namespace kvferry::lua
