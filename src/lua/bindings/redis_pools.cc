#include "lua/bindings/redis_pools.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <string_view>
#include <utility>

#include "config/pools/pool_reader.h"
#include "core/base/number_text.h"
#include "proxy/placement/server_label.h"

namespace kvferry::lua {

using backend::PoolOptions;
using backend::TopologyKind;
using config::Node;
using config::ValueType;

namespace {

constexpr std::uint32_t kWeightMax = 65535;
constexpr std::uint32_t kDatabasesMax = 65536;

constexpr const char* kOptionTreeType = "mcp.pool.options";
/// Tables in an option may nest this deep. The limit also ends the walk through a cyclic table.
constexpr int kOptionDepthMax = 2;

void read_text(lua_State* lua, const char* name, std::string& out) {
  with_field(lua, 1, name, [&] { out.assign(check_text(lua, -1)); });
}

void read_number(lua_State* lua, const char* name, std::uint32_t least, std::uint32_t most,
                 std::uint32_t& out) {
  with_field(lua, 1, name, [&] {
    const lua_Integer number = luaL_checkinteger(lua, -1);
    if (number < least || number > most) {
      raise_format(lua, "%s must be from %d to %d", name, static_cast<int>(least),
                   static_cast<int>(most));
    }
    out = static_cast<std::uint32_t>(number);
  });
}

/// The options of a pool as the nodes that a YAML file would give. It lives in a userdata, so a
/// Lua error leaks nothing. Each method converts the value on top of the stack and leaves it there.
class OptionTree {
 public:
  void add(lua_State* lua, const config::KeyInfo& key) {
    const int type = lua_type(lua, -1);
    if (key.lua == config::InLua::Refused) {
      raise_format(
          lua,
          "mcp.pool: option %s exists only in YAML; define the pool there and use mcp.named_pool",
          scalar(key.name).text.c_str());
    }
    if (type != LUA_TTABLE && key.type != ValueType::Bool && lua_isstring(lua, -1) == 0) {
      raise_format(lua, "mcp.pool: option %s cannot be a %s", scalar(key.name).text.c_str(),
                   luaL_typename(lua, -1));
    }
    normalize_number(lua, key.type);
    root.entries.push_back({&scalar(key.name), &convert(lua, key.type == ValueType::List, 0)});
  }

  Node root;
  std::string error;

 private:
  /// Scripts give times in seconds, and may give an integer as a float or as a text.
  static void normalize_number(lua_State* lua, ValueType type) {
    int is_integer = 0;
    const lua_Integer integer = lua_tointegerx(lua, -1, &is_integer);
    const double millis = std::nearbyint(lua_tonumber(lua, -1) * 1000);
    if ((type == ValueType::Int || type == ValueType::Bytes) && is_integer != 0) {
      lua_pushinteger(lua, integer);
      lua_replace(lua, -2);
    } else if ((type == ValueType::Duration || type == ValueType::Millis) &&
               lua_type(lua, -1) == LUA_TNUMBER && std::abs(millis) < 1e15) {
      lua_pushfstring(lua, "%Ims", static_cast<lua_Integer>(millis));
      lua_replace(lua, -2);
    }
  }

  Node& scalar(std::string_view text) {
    Node& node = nodes_.emplace_back();
    node.is_quoted = true;
    node.text.assign(text);
    text_bytes_ += text.size();
    return node;
  }

  const Node& convert(lua_State* lua, bool is_list, int depth) {
    // A table or a string is copied for each entry that refers to it, as for an alias in YAML.
    if (text_bytes_ + nodes_.size() * sizeof(Node) > config::kExpandedBytesMax) {
      raise_format(lua, "mcp.pool: the options take more than %d MiB; shorten their tables",
                   static_cast<int>(config::kExpandedBytesMax >> 20U));
    }
    if (!lua_istable(lua, -1) || depth == kOptionDepthMax) {
      luaL_tolstring(lua, -1, nullptr);
      const Node& node = scalar(text_at(lua, -1));
      lua_pop(lua, 1);
      return node;
    }
    Node& node = nodes_.emplace_back();
    node.kind = is_list ? Node::Kind::Sequence : Node::Kind::Mapping;
    if (!is_list) {
      add_entries(lua, node, depth);
      return node;
    }
    for (lua_Integer i = 1; lua_rawgeti(lua, -1, i) != LUA_TNIL; ++i) {
      node.items.push_back(&convert(lua, false, depth + 1));
      lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
    return node;
  }

  /// Adds the fields that have names, including those inherited from tables through __index.
  void add_entries(lua_State* lua, Node& mapping, int depth) {
    lua_pushvalue(lua, -1);
    for (int left = kInheritedMax; left >= 0 && lua_istable(lua, -1); --left) {
      lua_pushnil(lua);
      while (lua_next(lua, -2) != 0) {
        if (lua_type(lua, -2) == LUA_TSTRING && mapping.find(text_at(lua, -2)) == nullptr) {
          const bool is_list = lua_istable(lua, -1) && lua_rawlen(lua, -1) != 0;
          mapping.entries.push_back({&scalar(text_at(lua, -2)), &convert(lua, is_list, depth + 1)});
        }
        lua_pop(lua, 1);
      }
      if (luaL_getmetafield(lua, -1, "__index") == LUA_TNIL) {
        break;
      }
      lua_replace(lua, -2);
    }
    lua_pop(lua, 1);
  }

  static constexpr int kInheritedMax = 16;

  std::deque<Node> nodes_;
  std::size_t text_bytes_ = 0;
};

/// Copies the settings of `backend` that apply to its whole pool.
void take_times(const ScriptBackend& backend, PoolOptions& pool) {
  using base::Millis;
  pool.timeout = std::chrono::ceil<Millis>(backend.read_timeout);
  pool.connect_timeout = std::chrono::ceil<Millis>(backend.connect_timeout);
  pool.retry_timeout = std::chrono::ceil<Millis>(backend.retry_waittime);
  pool.failure_limit = std::max(backend.failure_limit, 1U);
  pool.server_connections = backend.connections;
  pool.restart_wait = Millis(0);  // The script can fail over to another pool instead.
  pool.tcpkeepalive = backend.tcp_keepalive;
  pool.redis.user = backend.user;
  pool.redis.password = backend::Password(backend.password);
  pool.redis.db_base = backend.database;
  pool.tls.reset();
  if (backend.tls != nullptr) {
    pool.tls = backend.tls->options();
  }
}

/// Returns false if the port is invalid. This calls no Lua.
bool add_server(const ScriptBackend& backend, PoolOptions& pool) {
  placement::ServerOptions server;
  server.host = backend.host;
  server.weight = backend.weight;
  server.name = backend.label;
  if (!base::read_number(backend.port, server.port) || server.port == 0) {
    return false;
  }
  placement::fill_labels(server);
  pool.servers.push_back(std::move(server));
  return true;
}

/// Whether the pool-wide settings of `backend` equal those of `pool`. This calls no Lua.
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
  read_number(lua, "db", 0, kDatabasesMax - 1, backend.database);
  read_number(lua, "weight", 1, kWeightMax, backend.weight);
  if (backend.is_down) {
    raise(lua, "backend down is for memcached; leave the Redis server out of the pool");
  }
}

void add_redis_backend(lua_State* lua, const ScriptBackend& backend, PoolOptions& pool) {
  if (!backend.is_redis) {
    raise(lua, "mcp.pool: a Redis pool needs backends with protocol = \"redis\"");
  }
  if (pool.servers.empty()) {
    take_times(backend, pool);
  } else if (!goes_with(backend, pool)) {
    raise(lua,
          "mcp.pool: backends of one Redis pool must have the same timeouts, limits and logins");
  }
  if (!add_server(backend, pool)) {
    raise(lua, "mcp.pool: a backend's port must be from 1 to 65535");
  }
}

void begin_redis_group(lua_State* lua, PoolOptions& pool) {
  if (!lua_istable(lua, -1) || lua_rawlen(lua, -1) == 0) {
    raise(lua, "mcp.pool: protocol redis_groups needs a list of lists of backends");
  }
  backend::ServerGroup& group = pool.topology.groups.emplace_back();
  with_field(lua, lua_gettop(lua), "name", [&] {
    const std::string_view name = lua_type(lua, -1) == LUA_TSTRING ? text_at(lua, -1) : "";
    if (name.empty() || std::ranges::any_of(name, [](unsigned char byte) { return byte <= ' '; })) {
      raise(lua, "mcp.pool: the name of a group must be one word");
    }
    group.name.assign(name);
  });
}

void add_to_redis_group(lua_State* lua, const ScriptBackend& backend, PoolOptions& pool) {
  const placement::ServerOptions& server = pool.servers.back();
  const auto is_twin = [&server](const placement::ServerOptions& other) {
    return other.label == server.label || (other.host == server.host && other.port == server.port);
  };
  if (std::ranges::count_if(pool.servers, is_twin) > 1) {
    raise_format(lua, "mcp.pool: backend '%s' is listed twice", server.label.c_str());
  }
  backend::ServerGroup& group = pool.topology.groups.back();
  if (group.servers.empty()) {
    group.weight = server.weight;
  }
  if (group.name.empty()) {
    group.name = server.label;
  }
  if (backend.role == "probe") {
    pool.topology.role_source = backend::RoleSource::Probe;
  } else if (!backend.role.empty() &&
             backend.role != (group.servers.empty() ? "primary" : "replica")) {
    raise_format(lua,
                 "mcp.pool: backend '%s' has the wrong role; list the primary of a group first",
                 server.label.c_str());
  }
  group.servers.push_back(server);
  group.servers.back().zone = backend.zone;
}

void read_redis_pool(lua_State* lua, PoolOptions& pool) {
  backend::TopologyOptions& topology = pool.topology;
  if (topology.kind == TopologyKind::Cluster) {
    for (const char* const name : {"hash", "dist", "seed", "filter", "filter_conf"}) {
      with_field(lua, 2, name, [&] {
        raise_format(
            lua,
            "mcp.pool: option %s has no use in a Redis Cluster, whose slot map places the keys",
            name);
      });
    }
  } else if (topology.kind == TopologyKind::Sentinel) {
    // The backends are the Sentinels, so their login is not that of the servers.
    topology.sentinels = std::exchange(pool.servers, {});
    topology.sentinel_user = std::exchange(pool.redis.user, {});
    topology.sentinel_password = std::exchange(pool.redis.password, {});
  } else if (topology.kind == TopologyKind::Groups) {
    pool.servers.clear();
  }
  for (const backend::ServerGroup& group : topology.groups) {
    if (std::ranges::count(topology.groups, group.name, &backend::ServerGroup::name) > 1) {
      raise_format(lua, "mcp.pool: two groups have the name '%s'", group.name.c_str());
    }
  }
  auto& tree = push_userdata<OptionTree>(lua, kOptionTreeType);
  for (const auto& key : config::script_pool_keys(topology.kind)) {
    push_text(lua, key.info.name);
    if (lua_gettable(lua, 2) != LUA_TNIL) {
      tree.add(lua, key.info);
    }
    lua_pop(lua, 1);
  }
  tree.error = config::read_script_pool(tree.root, pool);
  if (!tree.error.empty()) {
    raise_format(lua, "mcp.pool: %s", tree.error.c_str());
  }
  lua_pop(lua, 1);
}

void define_redis_pools(lua_State* lua) {
  define_type(lua, kOptionTreeType, kNoFunctions, kCollected<OptionTree>);
}

}  // namespace kvferry::lua
