// Lists everything in a configuration that spreads keys over servers, in one form for all kinds of
// files: pools, the pools of scripts, and `hash` routes.
//
// Threads: control. A pool of a script may call the script's C module, so it must not be used after
// its Lua state has closed.
#pragma once

#include <string>
#include <vector>

#include "config/model.h"
#include "lua/config_value.h"
#include "proxy/backend/topology_options.h"
#include "proxy/placement/moved_share.h"
#include "proxy/topology/layout.h"

namespace kvferry::runtime {

/// A server, a group, a Sentinel master, a DNS entry or the child of a route.
struct PlacedOwner {
  placement::ServerOptions server{};     // The placement is built from this.
  std::vector<std::string> addresses{};  // Of all its servers. There is at least one.

  friend bool operator==(const PlacedOwner&, const PlacedOwner&) = default;
};

struct PlacedPool {
  std::string name{};
  std::string keeper{};  // The name by which PoolSet finds its layout, or empty.
  backend::TopologyKind kind = backend::TopologyKind::Fixed;
  placement::PlacementOptions options{};
  std::vector<PlacedOwner> owners{};
  bool is_route = false;    // Its name then changes when an earlier route is added or removed.
  bool holds_data = false;  // It is false in twemproxy's dialect, whose lists may change freely.
};

using PlacedPools = std::vector<PlacedPool>;

/// A `hash` route is named "hash:1", "hash:2" and so on, in the order of the file.
PlacedPools placed_pools_of(const config::Model& model);

/// A pool in the result of mcp_config_pools.
struct ScriptPool {
  std::string name{};  // "lua:" and the pool's path in that result, without a leading "pools.".
  const lua::ConfigValue* value = nullptr;  // It holds a Pool or a RedisPool.
};

/// Returns the pools in an order that does not depend on Lua's. They point into `value`.
std::vector<ScriptPool> script_pools_of(const lua::ConfigValue& value);
PlacedPools placed_pools_of(const lua::ConfigValue& value);

/// Returns the address that stands for the Sentinel master `name`.
std::string master_address(const std::string& name);

/// Places keys on `owners`, which are told apart by their first addresses.
base::Result<placement::KeyOwners> place_owners(const placement::PlacementOptions& options,
                                                const std::vector<PlacedOwner>& owners);

/// Returns the digest of the pool's placement while all servers are healthy. If `layout` is not
/// null, its primaries own the keys. The result is empty while the servers are unknown.
std::string digest_of_pool(const PlacedPool& pool, const topology::Layout* layout);

}  // namespace kvferry::runtime
