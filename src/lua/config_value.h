// ConfigValue carries the result of mcp_config_pools from the configuration state to the workers'
// states. It has one copy of a table, however many entries refer to that. A worker gets a table of
// its own for each entry, as in memcached, because route libraries edit these tables in place.
//
// Source:  docs/lua.md, "Run a script".
// Threads: any, since a value is immutable once it is published.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <lua.hpp>

#include "core/base/result.h"
#include "proxy/pool/mcp/mcp_options.h"
#include "proxy/route/token_bucket.h"
#include "ring/topology/consistency.h"

namespace kvferry::lua {

/// The deepest nesting of tables that is copied.
inline constexpr int kConfigDepthMax = 200;

inline constexpr const char* kConfigPoolType = "mcp.pool.config";
inline constexpr const char* kConfigRedisPoolType = "mcp.redis_pool.config";
inline constexpr const char* kConfigNamedPoolType = "mcp.named_pool.config";
inline constexpr const char* kConfigLimiterType = "mcp.ratelim_global_tbf.config";

struct ConfigEntry;

/// A Redis pool that a script has defined. The control thread opens it before the workers receive
/// it, and closes it after the last reference to this object is gone.
struct ScriptRedisPool {
  std::string name;  // The control thread sets it to the name of the opened pool.
  backend::PoolOptions options;
};

/// A pool that the configuration file of the process declares.
struct NamedPool {
  enum class Kind : std::uint8_t {
    None,
    Protected,  // It asks for a login that the listeners of the scripts do not.
    Memcached,
    Redis,
    Store,
    Durable,
    MemcachedRing,
    RedisRing
  };
  std::string name;
  Kind kind = Kind::None;        // None: there is no such pool.
  ring::LevelOverride levels{};  // Only for a ring.

  bool is_ring() const noexcept { return kind == Kind::MemcachedRing || kind == Kind::RedisRing; }
};

struct ConfigValue {
  using Pool = std::shared_ptr<const pool::McpPoolOptions>;
  using RedisPool = std::shared_ptr<ScriptRedisPool>;
  using Named = std::shared_ptr<const NamedPool>;
  using Limiter = std::shared_ptr<route::SharedTokenBucket>;
  using Entries = std::vector<ConfigEntry>;
  using Table = std::shared_ptr<const Entries>;

  std::variant<std::monostate, bool, std::int64_t, double, std::string, Pool, RedisPool, Named,
               Limiter, Table>
      value;
};

/// One entry of a table.
struct ConfigEntry {
  ConfigValue key;
  ConfigValue value;
};

/// Returns the Redis pools in `value`.
std::vector<ConfigValue::RedisPool> redis_pools_in(const ConfigValue& value);

/// Copies the value at the top of the stack. An error names the path of the entry that cannot be
/// copied, or with which a worker's copy would take more than `bytes_max`.
base::Result<ConfigValue> read_config_value(lua_State* lua, std::size_t bytes_max);

/// Creates a worker's Lua objects for pools and rate limiters.
class ConfigObjects {
 public:
  /// Each leaves one value on the stack.
  virtual void push_pool(const ConfigValue::Pool& pool) = 0;
  virtual void push_redis_pool(const ConfigValue::RedisPool& pool) = 0;
  virtual void push_named_pool(const ConfigValue::Named& pool) = 0;
  virtual void push_limiter(const ConfigValue::Limiter& limiter) = 0;

 protected:
  ~ConfigObjects() = default;
};

/// Pushes a copy of `value`.
void push_config_value(lua_State* lua, const ConfigValue& value, ConfigObjects& objects);

}  // namespace kvferry::lua
