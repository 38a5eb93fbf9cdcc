// Pools of Redis servers that scripts make: mcp.backend and mcp.pool with protocol = "redis".
//
// What backends say of times and logins holds for their pool, so the backends of one must agree.
// Source:    docs/lua.md, "Redis". Threads: control.
#pragma once

#include <cstdint>
#include <string>

#include "lua/config_value.h"
#include "lua/stack.h"
#include "pool/mcp/mcp_options.h"

namespace kvferry::lua {

/// What mcp.backend makes.
struct ScriptBackend : pool::McpBackendOptions {
  explicit ScriptBackend(const pool::McpBackendOptions& defaults)
      : pool::McpBackendOptions(defaults) {}

  // Of Redis servers.
  bool is_redis = false;
  std::string user;
  std::string password;
  std::uint32_t database = 0;  // That is database 0 of clients.
  std::uint32_t weight = 1;
  std::string zone;  // Of a member of a group, as is its role.
  std::string role;
};

/// Reads the fields of the table at 1 that only backends with protocol = "redis" have.
void read_redis_backend(lua_State* lua, ScriptBackend& backend);
/// Takes `backend` into the pool; raises when it does not go with those before.
void add_redis_backend(lua_State* lua, const ScriptBackend& backend, backend::PoolOptions& pool);
/// Reads the options at 2 that only such pools have. Placement is read as for others.
void read_redis_pool(lua_State* lua, backend::PoolOptions& pool);

}  // namespace kvferry::lua
