// Routes: finds the nodes of a Redis pool's current snapshot by key, by shard and by redirect.
// A snapshot is an immutable version of the pool's servers and settings.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "proxy/backend/redirect.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

/// What the next snapshot means for the primary of one shard.
struct RouteChange {
  bool loses_keys = false;
  bool is_replaced = false;  // It is no primary any more. This implies loses_keys.
  std::uint32_t successor = placement::kNoServer;  // The shard in the next snapshot.
};

/// Returns one entry for each shard of `before`.
std::vector<RouteChange> compare_routes(const PoolSnapshot& before, const PoolSnapshot& after);

class Routes {
 public:
  /// `kept` must outlive this object. It owns the returned backends, which a later snapshot may
  /// remove.
  explicit Routes(KeptBackends<RedisBackend>& kept) : kept_(kept) {}

  bool is_cluster() const {
    return kept_.options().topology.kind == backend::TopologyKind::Cluster;
  }
  /// Whether the pool's shards have primaries that can change.
  bool has_failover() const;
  /// Whether the pool's topology source has yet to report any server.
  bool lacks_layout() const;
  /// Whether some key has no known primary. It takes time linear in the number of slots.
  bool has_gaps() const;

  std::uint32_t shard_of(std::string_view key) const {
    return kept_.snapshot().placement->select(key, kept_.random_state());
  }
  /// Returns null if the shard does not exist or its primary is unknown.
  RedisBackend* primary_of(std::uint32_t shard) const;
  /// Returns the node that a MOVED or ASK from `sender` names, or null if the snapshot lacks it.
  RedisBackend* node_named(const backend::Redirect& redirect, const RedisBackend& sender) const;
  bool is_listed(const RedisBackend& node) const;
  bool is_replica(const RedisBackend& node) const;

 private:
  KeptBackends<RedisBackend>& kept_;
};

}  // namespace kvferry::pool
