#include "server/runtime/fleet/placed_pools.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <fmt/format.h>
#include <map>
#include <set>
#include <utility>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "proxy/placement/placement_digest.h"
#include "server/runtime/pools/layout_text.h"

namespace kvferry::runtime {
namespace {

PlacedOwner owner_of_server(placement::ServerOptions server) {
  server.line = 0;  // A new comment must not make two pools differ.
  std::string address = placement::identity_of(server);
  return {.server = std::move(server), .addresses = {std::move(address)}};
}

PlacedPool placed_pool(std::string name, std::string keeper, const backend::PoolOptions& options) {
  PlacedPool pool{.name = std::move(name),
                  .keeper = std::move(keeper),
                  .kind = options.topology.kind,
                  .options = options.placement,
                  .holds_data = !backend::holds_cache(options)};
  for (const placement::ServerOptions& server : options.servers) {
    pool.owners.push_back(owner_of_server(server));
  }
  for (const backend::ServerGroup& master : options.topology.masters) {
    pool.owners.push_back({shard_owner(master.name, master.weight), {master_address(master.name)}});
  }
  for (const backend::ServerGroup& group : options.topology.groups) {
    PlacedOwner& owner = pool.owners.emplace_back();
    owner.server = shard_owner(group.name, group.weight);
    for (const placement::ServerOptions& server : group.servers) {
      owner.addresses.push_back(placement::identity_of(server));
    }
  }
  return pool;
}

PlacedPool placed_pool(std::string name, const pool::McpPoolOptions& options) {
  PlacedPool pool{.name = std::move(name), .options = options.placement};
  for (const auto& backend : options.backends) {
    placement::ServerOptions server;
    server.host = backend->host;
    static_cast<void>(base::read_number(backend->port, server.port));
    pool.owners.push_back(owner_of_server(std::move(server)));
  }
  return pool;
}

using AddressesByPool = std::map<std::string, std::vector<std::string>>;

/// A child stands for its first pool, because all children may share a later one as their spare.
std::vector<std::string> addresses_of_child(const route::RouteSpec& child,
                                            const AddressesByPool& pools) {
  std::string name;
  route::for_each_route(child, [&name](const route::RouteSpec& spec) {
    if (name.empty()) {
      name = spec.pool_name;
    }
  });
  const auto found = pools.find(name);
  return found == pools.end() ? std::vector{"pool " + name} : found->second;
}

/// The owners have the names and weights that route::place_children() gives the children.
PlacedPool placed_route(std::string name, const route::RouteSpec& spec,
                        const AddressesByPool& pools) {
  PlacedPool route{.name = std::move(name), .options = spec.placement, .is_route = true};
  const bool is_ch3 = route.options.distribution == placement::DistributionKind::Ch3;
  if (is_ch3) {
    route.options.ch3_weights = spec.weights;
  }
  for (std::size_t i = 0; i < spec.children.size(); ++i) {
    const long weight = !is_ch3 && i < spec.weights.size() ? std::lround(spec.weights[i] * 100) : 1;
    route.owners.push_back({shard_owner(i < spec.zones.size() ? spec.zones[i] : std::to_string(i),
                                        static_cast<std::uint32_t>(weight)),
                            addresses_of_child(spec.children[i], pools)});
  }
  return route;
}

/// Returns the lowest address of each pool, and then its others.
AddressesByPool addresses_by_pool(const PlacedPools& pools) {
  AddressesByPool addresses;
  for (const PlacedPool& pool : pools) {
    std::set<std::string> all;
    for (const PlacedOwner& owner : pool.owners) {
      all.insert(owner.addresses.begin(), owner.addresses.end());
    }
    addresses[pool.name].assign(all.begin(), all.end());
  }
  return addresses;
}

std::string table_key_text(const lua::ConfigValue& key) {
  if (const auto* const text = std::get_if<std::string>(&key.value)) {
    return *text;
  }
  const auto* const number = std::get_if<std::int64_t>(&key.value);
  return number != nullptr ? std::to_string(*number) : fmt::to_string(std::get<double>(key.value));
}

/// Returns what `value` points to if it is a table or a pool, and otherwise null.
const void* table_or_pool(const lua::ConfigValue& value) {
  if (const auto* const table = std::get_if<lua::ConfigValue::Table>(&value.value)) {
    return table->get();
  }
  if (const auto* const pool = std::get_if<lua::ConfigValue::Pool>(&value.value)) {
    return pool->get();
  }
  const auto* const redis = std::get_if<lua::ConfigValue::RedisPool>(&value.value);
  return redis == nullptr ? nullptr : redis->get();
}

std::string script_pool_name(std::string_view path) {
  constexpr std::string_view kLibraryPrefix = "pools.";
  path.remove_prefix(path.starts_with(kLibraryPrefix) ? kLibraryPrefix.size() : 0);
  return fmt::format("lua:{}", path.empty() ? "pool" : config::printable(path, path.size()));
}

std::string digest_of_cluster(const topology::Layout& layout) {
  std::vector<std::vector<placement::SlotRange>> slots;
  placement::KeyOwners owners;
  for (const topology::Shard& shard : layout.shards) {
    slots.push_back(shard.slots);
    owners.servers.push_back(placement::identity_of(shard.primary));
  }
  owners.placement = placement::Placement::make_cluster(slots);
  return placement::cluster_digest(owners);
}

}  // namespace

PlacedPools placed_pools_of(const config::Model& model) {
  PlacedPools pools;
  for (const config::PoolConfig& pool : model.pools) {
    if (pool.has_servers()) {
      pools.push_back(placed_pool(pool.name, pool.name, pool.options));
      pools.back().holds_data &= pool.dialect == config::Dialect::Kvferry;
    }
  }
  const AddressesByPool addresses = addresses_by_pool(pools);
  std::size_t routes = 0;
  for (const config::RouteConfig& entry : model.process.routes) {
    route::for_each_route(entry.spec, [&](const route::RouteSpec& spec) {
      if (spec.kind == route::RouteKind::Hash) {
        pools.push_back(placed_route(fmt::format("hash:{}", ++routes), spec, addresses));
      }
    });
  }
  return pools;
}

/// The search is breadth first, so a pool that several entries refer to gets its shortest path.
std::vector<ScriptPool> script_pools_of(const lua::ConfigValue& value) {
  std::vector<ScriptPool> pools;
  std::set<const void*> seen{nullptr};
  std::set<std::string> names;
  for (std::deque<ScriptPool> left{{.value = &value}}; !left.empty(); left.pop_front()) {
    const ScriptPool& next = left.front();
    if (!seen.insert(table_or_pool(*next.value)).second) {
      continue;
    }
    const auto* const table = std::get_if<lua::ConfigValue::Table>(&next.value->value);
    if (table == nullptr) {
      std::string name = script_pool_name(next.name);
      while (!names.insert(name).second) {
        name += '+';
      }
      pools.push_back({std::move(name), next.value});
      continue;
    }
    std::multimap<std::string, const lua::ConfigValue*> entries;
    for (const lua::ConfigEntry& entry : **table) {
      if (table_or_pool(entry.value) != nullptr) {
        entries.emplace(table_key_text(entry.key), &entry.value);
      }
    }
    for (const auto& [key, entry] : entries) {
      left.push_back({next.name.empty() ? key : next.name + "." + key, entry});
    }
  }
  return pools;
}

PlacedPools placed_pools_of(const lua::ConfigValue& value) {
  PlacedPools pools;
  for (const auto& [name, pool] : script_pools_of(value)) {
    const auto* const redis = std::get_if<lua::ConfigValue::RedisPool>(&pool->value);
    pools.push_back(redis != nullptr
                        ? placed_pool(name, (*redis)->name, (*redis)->options)
                        : placed_pool(name, *std::get<lua::ConfigValue::Pool>(pool->value)));
  }
  return pools;
}

std::string master_address(const std::string& name) {
  return "master " + name;
}

base::Result<placement::KeyOwners> place_owners(const placement::PlacementOptions& options,
                                                const std::vector<PlacedOwner>& owners) {
  std::vector<placement::ServerOptions> servers;
  servers.reserve(owners.size());
  for (const PlacedOwner& owner : owners) {
    servers.push_back(owner.server);
    if (options.distribution == placement::DistributionKind::Jump) {
      servers.back().weight = 1;  // SRV records may have weights.
    }
  }
  base::Result<placement::KeyOwners> placed = placement::key_owners(options, servers);
  for (std::size_t i = 0; placed && i < owners.size(); ++i) {
    KVF_CHECK(!owners[i].addresses.empty());
    placed->servers[i] = owners[i].addresses.front();
  }
  return placed;
}

std::string digest_of_pool(const PlacedPool& pool, const topology::Layout* layout) {
  if (layout == nullptr && pool.kind != backend::TopologyKind::Fixed) {
    return {};
  }
  if (layout != nullptr && pool.kind == backend::TopologyKind::Cluster) {
    return digest_of_cluster(*layout);
  }
  std::vector<PlacedOwner> primaries;
  for (std::size_t i = 0; layout != nullptr && i < layout->shards.size(); ++i) {
    const topology::Shard& shard = layout->shards[i];
    primaries.push_back({shard.name.empty() ? shard.primary : shard_owner(shard.name, shard.weight),
                         {placement::identity_of(shard.primary)}});
  }
  const auto placed = place_owners(pool.options, layout == nullptr ? pool.owners : primaries);
  return placed ? placement::placement_digest(*placed) : std::string();
}

}  // namespace kvferry::runtime
