#include "lua/bindings/redis_pools.h"

#include <charconv>
#include <limits>
#include <optional>

#include "lua/bindings/config_numbers.h"
#include "placement/server_label.h"

namespace kvferry::lua {

using backend::PoolOptions;

namespace {

constexpr std::uint32_t kWeightMax = 65535;
constexpr std::uint32_t kDatabasesMax = 65536;

void read_text(lua_State* lua, const char* name, std::string& out) {
  if (lua_getfield(lua, 1, name) != LUA_TNIL) {
    out.assign(check_text(lua, -1));
  }
  lua_pop(lua, 1);
}

/// Field `name` of the table at `index`, from `least` to `most`; `out` stays when it is absent.
void read_number(lua_State* lua, int index, const char* name, std::uint32_t least,
                 std::uint32_t most, std::uint32_t& out) {
  if (lua_getfield(lua, index, name) != LUA_TNIL) {
    const lua_Integer number = luaL_checkinteger(lua, -1);
    if (number < least || number > most) {
      raise_format(lua, "%s must be from %d to %d", name, static_cast<int>(least),
                   static_cast<int>(most));
    }
    out = static_cast<std::uint32_t>(number);
  }
  lua_pop(lua, 1);
}

/// Which of two words field `name` of the table at 2 is; nothing when it is absent.
std::optional<bool> read_word(lua_State* lua, const char* name, const char* first,
                              const char* second) {
  std::optional<bool> is_second;
  if (lua_getfield(lua, 2, name) != LUA_TNIL) {
    const std::string_view word = check_text(lua, -1);
    if (word != first && word != second) {
      raise_format(lua, R"(%s must be "%s" or "%s")", name, first, second);
    }
    is_second = word == second;
  }
  lua_pop(lua, 1);
  return is_second;
}

/// What its backends say of a pool.
void take_times(const ScriptBackend& backend, PoolOptions& pool) {
  using base::Millis;
  pool.timeout = std::chrono::ceil<Millis>(backend.read_timeout);
  pool.connect_timeout = std::chrono::ceil<Millis>(backend.connect_timeout);
  pool.retry_timeout = std::chrono::ceil<Millis>(backend.retry_waittime);
  pool.failure_limit = std::max(backend.failure_limit, 1U);
  pool.server_connections = backend.connections;
  pool.restart_wait = Millis(0);  // The script knows where else to ask.
  pool.tcpkeepalive = backend.tcp_keepalive;
  pool.redis.user = backend.user;
  pool.redis.password = backend.password;
  pool.redis.db_base = backend.database;
  pool.tls.reset();
  if (backend.tls != nullptr) {
    pool.tls = backend.tls->options();
  }
}

/// Calls no Lua. False: the port is none.
bool add_server(const ScriptBackend& backend, PoolOptions& pool) {
  placement::ServerOptions server;
  server.host = backend.host;
  server.weight = backend.weight;
  server.name = backend.label;
  const char* const end = backend.port.data() + backend.port.size();
  const auto [stop, error] = std::from_chars(backend.port.data(), end, server.port);
  if (error != std::errc{} || stop != end || server.port == 0) {
    return false;
  }
  placement::fill_labels(server);
  pool.servers.push_back(std::move(server));
  return true;
}

/// Calls no Lua.
bool goes_with(const ScriptBackend& backend, const PoolOptions& pool) {
  PoolOptions wanted = pool;
  take_times(backend, wanted);
  return wanted == pool;
}

}  // namespace

void read_redis_backend(lua_State* lua, ScriptBackend& backend) {
  read_text(lua, "user", backend.user);
  read_text(lua, "password", backend.password);
  read_text(lua, "zone", backend.zone);
  read_text(lua, "role", backend.role);
  read_number(lua, 1, "db", 0, kDatabasesMax - 1, backend.database);
  read_number(lua, 1, "weight", 1, kWeightMax, backend.weight);
  if (backend.is_down) {
    raise(lua, "backend down is for memcached; leave the Redis server out of the pool");
  }
}

void add_redis_backend(lua_State* lua, const ScriptBackend& backend, PoolOptions& pool) {
  if (!backend.is_redis) {
    raise(lua, "mcp.pool: a pool of Redis needs backends with protocol = \"redis\"");
  }
  if (pool.servers.empty()) {
    take_times(backend, pool);
  } else if (!goes_with(backend, pool)) {
    raise(lua, "mcp.pool: backends of one Redis pool must have the same times, limits and logins");
  }
  if (!add_server(backend, pool)) {
    raise(lua, "mcp.pool: a backend has no port from 1 to 65535");
  }
}

void read_redis_pool(lua_State* lua, PoolOptions& pool) {
  read_number(lua, 2, "databases", 1, kDatabasesMax, pool.redis.databases);
  if (const auto is_strict = read_word(lua, "same_slot", "backend", "strict")) {
    pool.redis.same_slot = *is_strict ? backend::SameSlot::Strict : backend::SameSlot::Backend;
  }
  if (const auto is_rehash = read_word(lua, "on_down", "keep", "rehash")) {
    pool.on_down = *is_rehash ? backend::OnDown::Rehash : backend::OnDown::Keep;
  }
}

}  // namespace kvferry::lua
