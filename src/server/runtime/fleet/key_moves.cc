#include "server/runtime/fleet/key_moves.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <set>
#include <utility>

#include "proxy/placement/server_label.h"
#include "proxy/topology/dns_servers.h"

namespace kvferry::runtime {
namespace {

/// The number of servers that stand in for a DNS entry whose records are not known.
constexpr int kAssumedDnsServers = 3;

/// Replaces each DNS entry of `pool` with its servers in `layout`, or with assumed ones.
std::vector<PlacedOwner> resolved_owners(const PlacedPool& pool, const topology::Layout* layout,
                                         std::string& assumption) {
  std::vector<PlacedOwner> owners;
  const auto add = [&owners](const placement::ServerOptions& server) {
    owners.push_back({server, {placement::identity_of(server)}});
  };
  for (const PlacedOwner& entry : pool.owners) {
    if (entry.server.discovery == placement::Discovery::None) {
      owners.push_back(entry);
      continue;
    }
    const std::string origin = topology::origin_of(entry.server);
    const std::size_t size = owners.size();
    for (std::size_t i = 0; layout != nullptr && i < layout->shards.size(); ++i) {
      if (layout->shards[i].origin == origin) {
        add(layout->shards[i].primary);
      }
    }
    const bool is_known = owners.size() != size;
    for (int number = 0; !is_known && number < kAssumedDnsServers; ++number) {
      add({.host = fmt::format("{}#{}", origin, number),
           .name = {},
           .label = {},
           .point_label = {}});
      assumption = fmt::format("each DNS name has {} servers of its own", kAssumedDnsServers);
    }
    // The layout has the weights of the running configuration. Those of SRV records stay unknown.
    for (std::size_t i = size; i < owners.size(); ++i) {
      if (!is_known || entry.server.discovery == placement::Discovery::Addresses) {
        owners[i].server.weight = entry.server.weight;
      }
    }
  }
  return owners;
}

/// Gives owners that share an address the same first address. A group thus stays the same owner
/// while it keeps any of its servers.
void unify_addresses(std::vector<PlacedOwner>& before, std::vector<PlacedOwner>& after) {
  std::map<std::string, std::string> first_by_address;
  for (std::vector<PlacedOwner>* const owners : {&after, &before}) {
    for (PlacedOwner& owner : *owners) {
      const auto known = std::ranges::find_if(owner.addresses, [&](const std::string& address) {
        return first_by_address.contains(address);
      });
      const std::string first =
          known == owner.addresses.end() ? owner.addresses.front() : first_by_address[*known];
      for (std::size_t i = 0; owners == &after && i < owner.addresses.size(); ++i) {
        first_by_address.emplace(owner.addresses[i], first);
      }
      owner.addresses = {first};
    }
  }
}

std::string share_text(const placement::MovedShare& share) {
  const std::string keys = share.pattern.empty() ? "keys" : "keys of the form " + share.pattern;
  std::string text =
      fmt::format("{} of the {} get another server", placement::percent_text(share.moved), keys);
  if (share.from_staying > 0) {
    text += fmt::format(", and {} leave a server that stays in the pool",
                        placement::percent_text(share.from_staying));
  } else if (share.moved > 0) {
    text += ", but none leaves a server that stays in the pool";
  }
  return text;
}

bool is_placed_alike(const PlacedPool& left, const PlacedPool& right) {
  return left.options == right.options && left.owners == right.owners;
}

KeyMove compare_pools(const PlacedPool& before, const PlacedPool& after,
                      const LayoutFinder& layout_of) {
  using enum backend::TopologyKind;
  if (before.kind == Cluster || after.kind == Cluster) {
    return {after.name, "not compared, because a Redis Cluster places its keys itself"};
  }
  if (is_placed_alike(before, after)) {
    return {after.name, share_text({})};
  }
  const auto layout = layout_of && before.kind == Dns ? layout_of(before) : nullptr;
  std::string assumption;
  std::vector<PlacedOwner> old_owners = resolved_owners(before, layout.get(), assumption);
  std::vector<PlacedOwner> new_owners = resolved_owners(after, layout.get(), assumption);
  if ((before.kind == Sentinel) != (after.kind == Sentinel)) {
    assumption = "each master is the server or group of the same name";
    for (PlacedOwner& owner : before.kind == Sentinel ? new_owners : old_owners) {
      owner.addresses = {master_address(placement::label_of(owner.server))};
    }
  }
  unify_addresses(old_owners, new_owners);
  const auto from = place_owners(before.options, old_owners);
  const auto to = place_owners(after.options, new_owners);
  if (!from || !to) {
    return {after.name, "not compared: " + (from ? to : from).error().text()};
  }
  const placement::MovedShare share = placement::moved_share(*from, *to);
  return {after.name, share_text(share) + (assumption.empty() ? "" : ", if " + assumption),
          share.from_staying > 0, share.from_staying > 0 && before.holds_data && after.holds_data};
}

using PoolsByName = std::map<std::string_view, const PlacedPool*>;

/// Takes the first pool for which `is_wanted` holds out of `pools`, or returns null.
template <typename Predicate>
const PlacedPool* take_pool_if(PoolsByName& pools, const Predicate& is_wanted) {
  const auto found = std::ranges::find_if(pools, is_wanted, &PoolsByName::value_type::second);
  return found == pools.end() ? nullptr : pools.extract(found).mapped();
}

const PlacedPool* take_equal_route(const PlacedPool& pool, PoolsByName& pools) {
  return !pool.is_route ? nullptr : take_pool_if(pools, [&pool](const PlacedPool* old) {
    return old->is_route && is_placed_alike(*old, pool);
  });
}

const PlacedPool* take_namesake(const PlacedPool& pool, PoolsByName& pools) {
  const auto found = pools.extract(pool.name);
  return found.empty() ? nullptr : found.mapped();
}

const PlacedPool* take_with_shared_server(const PlacedPool& pool, PoolsByName& pools) {
  std::set<std::string_view> addresses;
  for (const PlacedOwner& owner : pool.owners) {
    addresses.insert(owner.addresses.begin(), owner.addresses.end());
  }
  const auto is_shared = [&addresses](const PlacedOwner& owner) {
    return addresses.contains(owner.addresses.front());
  };
  return take_pool_if(
      pools, [&](const PlacedPool* old) { return std::ranges::any_of(old->owners, is_shared); });
}

}  // namespace

std::vector<KeyMove> find_key_moves(const PlacedPools& before, const PlacedPools& after,
                                    const LayoutFinder& layout_of) {
  PoolsByName unmatched;
  for (const PlacedPool& pool : before) {
    unmatched.emplace(pool.name, &pool);
  }
  std::vector<const PlacedPool*> matches(after.size());
  for (const auto take : {take_equal_route, take_namesake, take_with_shared_server}) {
    for (std::size_t i = 0; i < after.size() && !unmatched.empty(); ++i) {
      matches[i] = matches[i] != nullptr ? matches[i] : take(after[i], unmatched);
    }
  }
  std::vector<KeyMove> moves;
  for (std::size_t i = 0; i < after.size(); ++i) {
    const PlacedPool* const old = matches[i];
    moves.push_back(old == nullptr ? KeyMove{after[i].name, "it is new"}
                                   : compare_pools(*old, after[i], layout_of));
    if (old != nullptr && old->name != after[i].name) {
      moves.back().text += fmt::format(" (compared with pool '{}')", old->name);
    }
  }
  for (const auto& [name, pool] : unmatched) {
    moves.push_back({pool->name, "it is removed"});
  }
  return moves;
}

}  // namespace kvferry::runtime
