// The functions mcp.backend and mcp.pool, and their options.
#include <memory>
#include <utility>

#include "core/base/text_file.h"
#include "lua/bindings/config_numbers.h"
#include "lua/bindings/option_warnings.h"
#include "lua/bindings/placement_bindings.h"
#include "lua/bindings/redis_pools.h"
#include "lua/config_state.h"
#include "lua/stack.h"
#include "proxy/placement/hash_range.h"

namespace kvferry::lua {

using pool::McpBackendOptions;
using pool::McpPoolOptions;

namespace {

constexpr std::size_t kLabelBytesMax = 511;
constexpr std::size_t kHostBytesMax = 254;
constexpr std::size_t kPortBytesMax = 5;
constexpr std::size_t kPrefixBytesMax = 511;

using BackendPointer = std::shared_ptr<ScriptBackend>;
using PoolPointer = ConfigValue::Pool;

/// Copies the text at the top of the stack, and pops it.
void take_option_text(lua_State* lua, std::string& out, std::size_t bytes_max, const char* missing,
                      const char* too_long) {
  if (lua_isstring(lua, -1) == 0) {
    raise(lua, missing);
  }
  const std::string_view text = text_at(lua, -1);
  if (text.size() > bytes_max) {
    raise(lua, too_long);
  }
  out.assign(text);
  lua_pop(lua, 1);
}

/// Raises if the host or port has a character that makes every connection fail. A line that a
/// script reads from a Windows file ends in a carriage return, for example.
void check_address_text(lua_State* lua, int index, const char* what) {
  const std::string_view text = lua_type(lua, index) == LUA_TSTRING ? text_at(lua, index) : "";
  if (const auto found = base::find_lookalike(text)) {
    push_text(lua, found->name);
    raise_format(lua, "backend %s contains %s; remove it", what, lua_tostring(lua, -1));
  }
  if (text.find_first_of(" \t\r\n") != std::string_view::npos) {
    raise_format(lua, "backend %s contains a space, a tab or a line end (CR or LF); remove it",
                 what);
  }
}

void read_logging(lua_State* lua, int index, call::ReplyLogging& logging) {
  if (lua_istable(lua, index) == 0) {
    raise(lua, "backend log option must be a table");
  }
  logging.is_on = true;
  if (lua_getfield(lua, index, "deadline") != LUA_TNIL) {
    convert_time(lua, -1, base::Millis(1));
    logging.deadline = base::Millis(check_count(lua, -1, "backend log deadline must be >= 0"));
  }
  if (lua_getfield(lua, index, "rate") != LUA_TNIL) {
    logging.rate = check_count(lua, -1, "backend log sample rate must be >= 0");
  }
  if (lua_getfield(lua, index, "errors") != LUA_TNIL) {
    logging.logs_errors = check_bool(lua, lua_gettop(lua));
  }
  if (lua_getfield(lua, index, "tag") != LUA_TNIL) {
    logging.tag.assign(check_text(lua, -1));
  }
  lua_pop(lua, 4);
}

void read_times(lua_State* lua, McpBackendOptions& backend) {
  with_field(lua, 1, "connecttimeout",
             [&] { backend.connect_timeout = micros_of(check_seconds(lua, -1)); });
  with_field(lua, 1, "readtimeout",
             [&] { backend.read_timeout = micros_of(check_seconds(lua, -1)); });
  with_field(lua, 1, "retrywaittime",
             [&] { backend.retry_waittime = whole_seconds_of(check_seconds(lua, -1)); });
  with_field(lua, 1, "retrytimeout",
             [&] { backend.retry_waittime = whole_seconds_of(check_seconds(lua, -1)); });
  with_field(lua, 1, "flaptime", [&] { backend.flap_time = micros_of(check_seconds(lua, -1)); });
  with_field(lua, 1, "flapbackofframp",
             [&] { backend.flap_backoff_ramp = std::max(luaL_checknumber(lua, -1), kRampMin); });
  with_field(lua, 1, "flapbackoffmax",
             [&] { backend.flap_backoff_max = truncated_seconds_of(check_seconds(lua, -1)); });
}

void read_limits(lua_State* lua, McpBackendOptions& backend) {
  with_field(lua, 1, "failurelimit",
             [&] { backend.failure_limit = check_count(lua, -1, "failurelimit must be >= 0"); });
  with_field(lua, 1, "depthlimit",
             [&] { backend.depth_limit = check_count(lua, -1, "depthlimit must be >= 0"); });
  with_field(lua, 1, "connections", [&] {
    const lua_Integer count = luaL_checkinteger(lua, -1);
    if (count <= 0) {
      raise(lua, "backend connections argument must be >= 0");
    }
    if (count > pool::kMcpConnectionsMax) {
      raise(lua, "backend connections argument must be <= 8");
    }
    backend.connections = static_cast<std::uint32_t>(count);
  });
}

/// Returns the index of the field `protocol` in `protocols`, which ends with null. Raises an error
/// for any other word.
std::size_t read_protocol(lua_State* lua, int index, const char* const* protocols) {
  const int type = lua_getfield(lua, index, "protocol");
  const std::string_view word =
      type == LUA_TNIL ? std::string_view(protocols[0]) : check_text(lua, -1);
  for (std::size_t i = 0; protocols[i] != nullptr; ++i) {
    if (word == protocols[i]) {
      lua_pop(lua, 1);
      return i;
    }
  }
  return static_cast<std::size_t>(
      raise_format(lua, "protocol '%s' is not available", lua_tostring(lua, -1)));
}
constexpr const char* kProtocols[] = {"memcache", "redis", nullptr};
constexpr const char* kPoolProtocols[] = {"memcache",       "redis",        "redis_cluster",
                                          "redis_sentinel", "redis_groups", nullptr};
/// The topology of each of kPoolProtocols.
constexpr backend::TopologyKind kPoolTopologies[] = {
    backend::TopologyKind::Fixed, backend::TopologyKind::Fixed, backend::TopologyKind::Cluster,
    backend::TopologyKind::Sentinel, backend::TopologyKind::Groups};

/// `push(position, name)` pushes the label, the host and the port in turn.
template <typename Push>
void read_address(lua_State* lua, ScriptBackend& backend, Push push) {
  push(1, "label");
  take_option_text(lua, backend.label, kLabelBytesMax, "backend must have a label argument",
                   "backend label too long");
  push(2, "host");
  check_address_text(lua, -1, "host");
  take_option_text(lua, backend.host, kHostBytesMax, "backend must have a host argument",
                   "backend name too long");
  push(3, "port");
  check_address_text(lua, -1, "port");
  take_option_text(lua, backend.port, kPortBytesMax, "backend must have a port argument",
                   "backend port too long");
}

void read_backend(lua_State* lua, ScriptBackend& backend) {
  read_address(lua, backend, [lua](int, const char* name) { lua_getfield(lua, 1, name); });
  warn_of_idle_backend_options(lua, 1);
  read_times(lua, backend);
  read_limits(lua, backend);
  with_field(lua, 1, "tcpkeepalive",
             [&] { backend.tcp_keepalive = check_bool(lua, lua_gettop(lua)); });
  with_field(lua, 1, "tls", [&] { backend.is_tls = check_bool(lua, lua_gettop(lua)); });
  with_field(lua, 1, "down", [&] { backend.is_down = check_bool(lua, lua_gettop(lua)); });
  with_field(lua, 1, "log", [&] { read_logging(lua, lua_gettop(lua), backend.logging); });
  backend.is_redis = read_protocol(lua, 1, kProtocols) == 1;
  if (backend.is_redis) {
    read_redis_backend(lua, backend);
  }
}

int make_backend(lua_State* lua) {
  auto& backend = push_userdata<BackendPointer>(lua, kConfigBackendType);
  backend = std::make_shared<ScriptBackend>(config_state_of(lua).settings().backend);
  backend->is_tls = config_state_of(lua).settings().uses_tls;
  if (lua_istable(lua, 1) != 0) {
    lua_insert(lua, 2);
    lua_settop(lua, 2);
    read_backend(lua, *backend);
    return 1;
  }
  lua_insert(lua, 1);
  lua_settop(lua, 4);
  read_address(lua, *backend,
               [lua](int position, const char*) { lua_pushvalue(lua, 1 + position); });
  lua_settop(lua, 1);
  return 1;
}

// Pools.

void read_pool_options(lua_State* lua, McpPoolOptions& options) {
  if (lua_getfield(lua, 2, "iothread") != LUA_TNIL) {
    options.is_process_wide = check_bool(lua, lua_gettop(lua));
  }
  if (lua_getfield(lua, 2, "beprefix") != LUA_TNIL) {
    options.prefix.assign(check_text(lua, -1).substr(0, kPrefixBytesMax));
  }
  if (lua_getfield(lua, 2, "wide_gets") != LUA_TNIL) {
    options.has_wide_gets = check_bool(lua, lua_gettop(lua));
  }
  lua_pop(lua, 3);
  read_memcached_placement(lua, options);
}

/// Returns the backend at the top of the stack, and gives it the TLS context if it uses TLS.
ScriptBackend& check_backend(lua_State* lua) {
  const auto* backend = static_cast<BackendPointer*>(luaL_testudata(lua, -1, kConfigBackendType));
  if (backend == nullptr) {
    raise(lua, "mcp.backend expected");
  }
  if ((*backend)->is_tls) {
    (*backend)->tls = config_state_of(lua).settings().tls;
    if ((*backend)->tls == nullptr) {
      raise(lua, "TLS requested but not initialized: call mcp.init_tls()");
    }
  }
  return **backend;
}

void warn_of_narrow_hash(lua_State* lua, const placement::PlacementOptions& placement,
                         lua_Integer backend_count) {
  const std::string_view warning =
      placement::narrow_hash_warning(placement, static_cast<std::size_t>(backend_count));
  if (!warning.empty()) {
    config_state_of(lua).host().on_warning(
        std::string("PROXY WARNING: mcp.pool: ").append(warning).append("\n"));
  }
}

/// Reads the list of backends at the top of the stack.
void read_redis_group(lua_State* lua, backend::PoolOptions& options) {
  begin_redis_group(lua, options);
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, -1));
  for (lua_Integer i = 1; i <= count; ++i) {
    lua_rawgeti(lua, -1, i);
    const ScriptBackend& backend = check_backend(lua);
    add_redis_backend(lua, backend, options);
    add_to_redis_group(lua, backend, options);
    lua_pop(lua, 1);
  }
}

int make_redis_pool(lua_State* lua, backend::TopologyKind kind) {
  auto& pointer = push_userdata<ConfigValue::RedisPool>(lua, kConfigRedisPoolType);
  pointer = std::make_shared<ScriptRedisPool>();
  backend::PoolOptions& options = pointer->options;
  options.protocol = backend::Protocol::Redis;
  options.topology.kind = kind;
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, 1));
  if (count == 0) {
    return raise(lua, "mcp.pool: a Redis pool needs at least one backend");
  }
  for (lua_Integer i = 1; i <= count; ++i) {
    lua_rawgeti(lua, 1, i);
    if (kind == backend::TopologyKind::Groups) {
      read_redis_group(lua, options);
    } else {
      add_redis_backend(lua, check_backend(lua), options);
    }
    lua_pop(lua, 1);
  }
  if (kind != backend::TopologyKind::Cluster) {
    read_redis_placement(lua, options.placement);
  }
  read_redis_pool(lua, options);
  warn_of_idle_pool_options(lua, 2, kind);
  if (kind != backend::TopologyKind::Cluster) {
    const auto masters = static_cast<lua_Integer>(options.topology.masters.size());
    warn_of_narrow_hash(lua, options.placement, masters == 0 ? count : masters);
  }
  return 1;
}

int make_pool(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_settop(lua, 2);
  if (lua_isnil(lua, 2)) {
    lua_newtable(lua);
    lua_replace(lua, 2);
  }
  luaL_checktype(lua, 2, LUA_TTABLE);
  if (const std::size_t protocol = read_protocol(lua, 2, kPoolProtocols); protocol != 0) {
    return make_redis_pool(lua, kPoolTopologies[protocol]);
  }
  auto& pointer = push_userdata<PoolPointer>(lua, kConfigPoolType);
  auto* options = new McpPoolOptions;  // NOLINT(cppcoreguidelines-owning-memory): the userdata owns
                                       // it from the next line on.
  pointer.reset(options);
  options->is_process_wide = config_state_of(lua).settings().uses_iothread;
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, 1));
  for (lua_Integer i = 1; i <= count; ++i) {
    lua_rawgeti(lua, 1, i);
    if (check_backend(lua).is_redis) {
      raise(lua, "mcp.pool: its backends speak Redis; add protocol = \"redis\"");
    }
    options->backends.push_back(*static_cast<BackendPointer*>(lua_touserdata(lua, -1)));
    lua_pop(lua, 1);
  }
  read_pool_options(lua, *options);
  warn_of_idle_pool_options(lua, 2, {});
  warn_of_narrow_hash(lua, options->placement, count);
  return 1;
}

constexpr luaL_Reg kBackendFunctions[] = {
    {"backend", &make_backend}, {"pool", &make_pool}, {nullptr, nullptr}};

}  // namespace

void define_backends(lua_State* lua) {
  define_type(lua, kConfigBackendType, kNoFunctions, kCollected<BackendPointer>);
  define_type(lua, kConfigPoolType, kNoFunctions, kCollected<PoolPointer>);
  define_type(lua, kConfigRedisPoolType, kNoFunctions, kCollected<ConfigValue::RedisPool>);
  define_redis_pools(lua);
  luaL_setfuncs(lua, kBackendFunctions, 0);
}

}  // namespace kvferry::lua
