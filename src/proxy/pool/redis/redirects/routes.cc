#include "proxy/pool/redis/redirects/routes.h"

#include <algorithm>
#include <string>

#include "proxy/placement/key_hash.h"

namespace kvferry::pool {

using backend::TopologyKind;
using placement::kNoServer;

namespace {

/// Returns the shard of which `server` is the primary, or kNoServer.
std::uint32_t shard_led_by(const PoolSnapshot& snapshot, const placement::ServerOptions& server) {
  for (std::uint32_t shard = 0; shard < snapshot.shards.size(); ++shard) {
    const placement::ServerOptions& primary = snapshot.options.servers[shard];
    if (primary.host == server.host && primary.port == server.port && primary.name == server.name) {
      return shard;
    }
  }
  return kNoServer;
}

void compare_slots(const PoolSnapshot& before, const PoolSnapshot& after,
                   std::vector<RouteChange>& changes) {
  std::vector<std::uint32_t> new_shards(changes.size());
  for (std::size_t shard = 0; shard < changes.size(); ++shard) {
    new_shards[shard] = shard_led_by(after, before.options.servers[shard]);
  }
  for (std::uint32_t slot = 0; slot < placement::kSlotCount; ++slot) {
    const std::uint32_t shard = before.placement->shard_of_slot(slot);
    const std::uint32_t owner = after.placement->shard_of_slot(slot);
    if (shard != kNoServer && (owner != new_shards[shard] || owner == kNoServer)) {
      changes[shard] = {
          .loses_keys = true, .is_replaced = new_shards[shard] == kNoServer, .successor = owner};
    }
  }
}

void compare_primaries(const PoolSnapshot& before, const PoolSnapshot& after,
                       std::vector<RouteChange>& changes) {
  for (std::size_t shard = 0; shard < changes.size(); ++shard) {
    const auto same =
        std::ranges::find(after.shards, before.shards[shard].name, &SnapshotShard::name);
    // A shard that a reload has removed drains as any removed server does.
    if (same != after.shards.end() &&
        shard_led_by(after, before.options.servers[shard]) == kNoServer) {
      changes[shard] = {.loses_keys = true,
                        .is_replaced = true,
                        .successor = static_cast<std::uint32_t>(same - after.shards.begin())};
    }
  }
}

}  // namespace

std::vector<RouteChange> compare_routes(const PoolSnapshot& before, const PoolSnapshot& after) {
  std::vector<RouteChange> changes(before.shards.size());
  const TopologyKind kind = before.options.topology.kind;
  if (changes.empty() || kind != after.options.topology.kind) {
    return changes;
  }
  if (kind == TopologyKind::Cluster) {
    compare_slots(before, after, changes);
  } else if (kind == TopologyKind::Sentinel || kind == TopologyKind::Groups) {
    compare_primaries(before, after, changes);
  }
  return changes;
}

bool Routes::has_failover() const {
  const TopologyKind kind = kept_.options().topology.kind;
  return kind != TopologyKind::Fixed && kind != TopologyKind::Dns;
}

bool Routes::lacks_layout() const {
  return kept_.options().topology.kind != TopologyKind::Fixed && kept_.list().empty();
}

bool Routes::has_gaps() const {
  if (lacks_layout() || !has_failover()) {
    return lacks_layout();
  }
  for (std::uint32_t shard = 0; shard < kept_.primaries().size(); ++shard) {
    if (primary_of(shard) == nullptr) {
      return true;
    }
  }
  for (std::uint32_t slot = 0; is_cluster() && slot < placement::kSlotCount; ++slot) {
    if (kept_.snapshot().placement->shard_of_slot(slot) == kNoServer) {
      return true;
    }
  }
  return false;
}

RedisBackend* Routes::primary_of(std::uint32_t shard) const {
  if (shard >= kept_.primaries().size()) {
    return nullptr;
  }
  RedisBackend& node = *kept_.primaries()[shard];
  // A node that an operator has disabled has no address either. It is returned anyway, so that
  // calls fail instead of waiting for one.
  const bool is_out = node.shared_health()->order() != backend::BackendHealth::Order::None;
  return node.address().is_set() || is_out ? &node : nullptr;
}

RedisBackend* Routes::node_named(const backend::Redirect& redirect,
                                 const RedisBackend& sender) const {
  const auto find = [this](auto matches) -> RedisBackend* {
    const auto found = std::ranges::find_if(kept_.list(), [&](const auto& node) {
      return node->address().is_set() && matches(node->server());
    });
    return found == kept_.list().end() ? nullptr : found->get();
  };
  // With `rewrite` or `prefer`, only a node's point_label has the address that it announces.
  const std::string announced = std::string(redirect.host) + ":" + std::to_string(redirect.port);
  const std::string_view host =
      redirect.host.empty() ? std::string_view(sender.server().host) : redirect.host;
  RedisBackend* const by_label =
      find([&](const auto& server) { return server.point_label == announced; });
  RedisBackend* const by_host =
      find([&](const auto& server) { return server.host == host && server.port == redirect.port; });
  // Nodes that announce no host may all have the same label.
  return by_label == nullptr || (redirect.host.empty() && by_host != nullptr) ? by_host : by_label;
}

bool Routes::is_listed(const RedisBackend& node) const {
  return std::ranges::any_of(kept_.list(), [&](const auto& kept) { return kept.get() == &node; });
}

bool Routes::is_replica(const RedisBackend& node) const {
  return std::ranges::any_of(kept_.snapshot().shards, [&](const SnapshotShard& shard) {
    return std::ranges::any_of(
        shard.replicas, [&](std::uint32_t index) { return kept_.list()[index].get() == &node; });
  });
}

}  // namespace kvferry::pool
