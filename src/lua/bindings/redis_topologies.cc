// Lua errors do not run destructors, so these functions keep all their strings in the pool.
#include "lua/bindings/redis_topologies.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace kvferry::lua {
namespace {

using backend::ReadPolicy;
using backend::TopologyKind;

constexpr int kTopologyOptions = 2;  // The position of the options on the stack.
constexpr double kTopologySecondsMax = 3600;
constexpr int kPriorityMax = 100;
constexpr base::Millis kRefreshIntervalMin{10};
constexpr base::Millis kClusterRefreshDefault{5000};
// These are in the order of their enumerators.
constexpr const char* kReadPolicies[] = {"primary", "prefer_primary", "replica",  "prefer_replica",
                                         "any",     "zone",           "zone_any", "priority"};
constexpr const char* kRoleSources[] = {"config", "probe"};

bool has_option(lua_State* lua, const char* name) {
  const bool is_there = lua_getfield(lua, kTopologyOptions, name) != LUA_TNIL;
  lua_pop(lua, 1);
  return is_there;
}

void refuse_options(lua_State* lua, std::initializer_list<const char*> names, const char* why) {
  for (const char* const name : names) {
    if (has_option(lua, name)) {
      raise_format(lua, "mcp.pool: option %s %s", name, why);
    }
  }
}

/// Returns the text at the top of the stack, which must be one word.
std::string_view check_one_word(lua_State* lua, const char* what) {
  const std::string_view text = lua_type(lua, -1) == LUA_TSTRING ? text_at(lua, -1) : "";
  if (text.empty() || std::ranges::any_of(text, [](unsigned char byte) { return byte <= ' '; })) {
    raise_format(lua, "mcp.pool: %s must be one word", what);
  }
  return text;
}

/// Returns the position in `words` of the text at the top of the stack.
std::size_t check_choice(lua_State* lua, const char* name, std::span<const char* const> words) {
  const auto found = std::ranges::find(words, check_one_word(lua, name));
  if (found == words.end()) {
    raise_format(lua, "mcp.pool: %s cannot be '%s'", name, lua_tostring(lua, -1));
  }
  return static_cast<std::size_t>(found - words.begin());
}

lua_Integer check_between(lua_State* lua, const char* name, int least, int most) {
  const lua_Integer number = lua_tointeger(lua, -1);
  if (lua_isinteger(lua, -1) == 0 || number < least || number > most) {
    raise_format(lua, "mcp.pool: %s must be an integer from %d to %d", name, least, most);
  }
  return number;
}

/// Calls `take` with field `name` of the table at `index` on top of the stack, if it is there.
template <typename Take>
void with_option(lua_State* lua, int index, const char* name, Take take) {
  if (lua_getfield(lua, index, name) != LUA_TNIL) {
    take();
  }
  lua_pop(lua, 1);
}

void read_seconds(lua_State* lua, const char* name, base::Millis& out) {
  with_option(lua, kTopologyOptions, name, [&] {
    const double seconds = lua_type(lua, -1) == LUA_TNUMBER ? lua_tonumber(lua, -1) : -1;
    if (std::isnan(seconds) || seconds < 0 || seconds > kTopologySecondsMax) {
      raise_format(lua, "mcp.pool: %s must be a number of seconds from 0 to 3600", name);
    }
    out = std::chrono::round<base::Millis>(std::chrono::duration<double>(seconds));
  });
}

void read_priorities(lua_State* lua, backend::ReadOptions& reads) {
  const int table = lua_gettop(lua);
  const auto priority = [lua](const char* name) {
    return static_cast<std::uint32_t>(check_between(lua, name, 0, kPriorityMax));
  };
  reads.policy = ReadPolicy::Priority;
  with_option(lua, table, "policy", [&] {
    reads.policy = static_cast<ReadPolicy>(check_choice(lua, "policy", kReadPolicies));
  });
  with_option(lua, table, "primary", [&] { reads.priorities.primary = priority("primary"); });
  with_option(lua, table, "replica", [&] { reads.priorities.replica = priority("replica"); });
  with_option(lua, table, "zones", [&] {
    luaL_checktype(lua, -1, LUA_TTABLE);
    lua_pushnil(lua);
    while (lua_next(lua, -2) != 0) {
      const std::uint32_t value = priority("the priority of a zone");
      lua_pop(lua, 1);
      const std::string_view zone = check_one_word(lua, "a zone");
      reads.priorities.zones.emplace(zone, value);
    }
  });
  if (reads.priorities.primary == 0 && reads.priorities.replica == 0) {
    raise(lua, "mcp.pool: primary and replica are both 0, so no server could serve a read");
  }
}

void read_reads(lua_State* lua, backend::ReadOptions& reads) {
  with_option(lua, kTopologyOptions, "read", [&] {
    if (lua_istable(lua, -1)) {
      read_priorities(lua, reads);
    } else {
      reads.policy = static_cast<ReadPolicy>(check_choice(lua, "read", kReadPolicies));
    }
  });
  with_option(lua, kTopologyOptions, "zone",
              [&] { reads.zone.assign(check_one_word(lua, "zone")); });
  with_option(lua, kTopologyOptions, "max_lag", [&] {
    reads.max_lag_bytes = static_cast<std::uint64_t>(
        check_between(lua, "max_lag", 1, std::numeric_limits<int>::max()));
  });
  read_seconds(lua, "max_lag_seconds", reads.max_lag_time);
  read_seconds(lua, "read_your_writes", reads.read_your_writes);
  if ((reads.policy == ReadPolicy::Zone || reads.policy == ReadPolicy::ZoneAny) &&
      reads.zone.empty()) {
    raise(lua, "mcp.pool: this read policy needs the option zone, the zone of this process");
  }
}

bool has_shard(const std::vector<backend::ServerGroup>& shards, std::string_view name) {
  return std::ranges::find(shards, name, &backend::ServerGroup::name) != shards.end();
}

void settle_cluster_pool(lua_State* lua, backend::PoolOptions& pool) {
  refuse_options(lua, {"hash", "dist", "seed", "filter", "filter_conf"},
                 "has no use in a Redis Cluster, whose slot map places the keys");
  if (pool.on_down != backend::OnDown::Keep) {
    raise(lua, "mcp.pool: on_down cannot move keys in a Redis Cluster");
  }
  if (pool.redis.db_base != 0 || (has_option(lua, "databases") && pool.redis.databases != 1)) {
    raise(lua, "mcp.pool: a Redis Cluster has only database 0");
  }
  pool.placement = {.hash = placement::HashKind::Crc16Slot, .hash_tag = "{}"};
  pool.redis.databases = 1;
  pool.topology.refresh_interval = kClusterRefreshDefault;
  read_seconds(lua, "tryagain_timeout", pool.topology.tryagain_timeout);
  read_seconds(lua, "clusterdown_wait", pool.topology.clusterdown_wait);
}

/// The backends are the Sentinels, so their login is not that of the servers.
void settle_sentinel_pool(lua_State* lua, backend::PoolOptions& pool) {
  backend::TopologyOptions& topology = pool.topology;
  topology.sentinels = std::exchange(pool.servers, {});
  topology.sentinel_user = std::exchange(pool.redis.user, {});
  topology.sentinel_password = std::exchange(pool.redis.password, {});
  if (lua_getfield(lua, kTopologyOptions, "masters") != LUA_TTABLE || lua_rawlen(lua, -1) == 0) {
    raise(lua, "mcp.pool: protocol redis_sentinel needs masters, a list of master names");
  }
  for (lua_Integer i = 1; lua_rawgeti(lua, -1, i) != LUA_TNIL; ++i) {
    const std::string_view name = check_one_word(lua, "a master name");
    if (has_shard(topology.masters, name)) {
      raise_format(lua, "mcp.pool: master '%s' is listed twice", lua_tostring(lua, -1));
    }
    topology.masters.emplace_back().name.assign(name);
    lua_pop(lua, 1);
  }
  lua_pop(lua, 2);
}

void settle_group_pool(lua_State* lua, backend::PoolOptions& pool) {
  pool.servers.clear();
  with_option(lua, kTopologyOptions, "role_source", [&] {
    pool.topology.role_source =
        static_cast<backend::RoleSource>(check_choice(lua, "role_source", kRoleSources));
  });
  std::vector<backend::ServerGroup>& groups = pool.topology.groups;
  for (const backend::ServerGroup& group : groups) {
    if (std::ranges::count(groups, group.name, &backend::ServerGroup::name) > 1) {
      raise_format(lua, "mcp.pool: two groups have the name '%s'", group.name.c_str());
    }
  }
  const auto is_alone = [](const backend::ServerGroup& group) { return group.servers.size() == 1; };
  if (pool.reads.policy != ReadPolicy::Primary && std::ranges::all_of(groups, is_alone)) {
    raise(lua, "mcp.pool: option read needs replicas, but each group has only one backend");
  }
}

}  // namespace

void begin_redis_group(lua_State* lua, backend::PoolOptions& pool) {
  if (!lua_istable(lua, -1) || lua_rawlen(lua, -1) == 0) {
    raise(lua, "mcp.pool: protocol redis_groups needs a list of lists of backends");
  }
  backend::ServerGroup& group = pool.topology.groups.emplace_back();
  with_option(lua, lua_gettop(lua), "name",
              [&] { group.name.assign(check_one_word(lua, "the name of a group")); });
}

void add_to_redis_group(lua_State* lua, const ScriptBackend& backend, backend::PoolOptions& pool) {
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

void read_redis_topology(lua_State* lua, backend::PoolOptions& pool) {
  const TopologyKind kind = pool.topology.kind;
  if (kind == TopologyKind::Fixed) {
    return;
  }
  refuse_options(lua, {"zones", "rewrite", "allow_nodes", "prefer", "refresh_min"},
                 "exists only in YAML; define the pool there and use mcp.named_pool");
  read_reads(lua, pool.reads);
  if (kind == TopologyKind::Cluster) {
    settle_cluster_pool(lua, pool);
  } else {
    refuse_options(lua, {"tryagain_timeout", "clusterdown_wait"}, "needs protocol redis_cluster");
  }
  if (kind == TopologyKind::Sentinel) {
    settle_sentinel_pool(lua, pool);
  } else {
    refuse_options(lua, {"masters"}, "needs protocol redis_sentinel");
  }
  if (kind == TopologyKind::Groups) {
    settle_group_pool(lua, pool);
  } else {
    refuse_options(lua, {"role_source"}, "needs protocol redis_groups");
  }
  with_option(lua, kTopologyOptions, "user", [&] { pool.redis.user.assign(check_text(lua, -1)); });
  with_option(lua, kTopologyOptions, "password",
              [&] { pool.redis.password.assign(check_text(lua, -1)); });
  backend::TopologyOptions& topology = pool.topology;
  read_seconds(lua, "refresh_interval", topology.refresh_interval);
  if (topology.refresh_interval < kRefreshIntervalMin) {
    raise(lua, "mcp.pool: refresh_interval must be at least 0.01 seconds");
  }
  topology.refresh_min = std::min(topology.refresh_min, topology.refresh_interval);
}

}  // namespace kvferry::lua
