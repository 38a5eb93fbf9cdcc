// PoolSnapshot is the immutable state of a pool that the control thread publishes to every worker.
//
// A change of the configuration, of an address or of a backend's health publishes a new snapshot.
// The old one lives until its last user releases it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/net/address.h"
#include "core/net/tls_context.h"
#include "proxy/backend/connect_rate.h"
#include "proxy/backend/health.h"
#include "proxy/backend/options.h"
#include "proxy/backend/server_credentials.h"
#include "proxy/backend/stats.h"
#include "proxy/placement/placement.h"
#include "proxy/pool/redis/redis_shared.h"

namespace kvferry::backend {
class DeleteLog;
}

namespace kvferry::topology {
struct Layout;
}

namespace kvferry::pubsub {
struct SharedSubscriptionCounts;
}

namespace kvferry::pool {

struct Diversion;

/// A shard of a pool that has a topology source. Its primary has the shard's own index.
struct SnapshotShard {
  std::string name;  // Stays the same over a failover; empty if the shard has no such name.
  std::vector<std::uint32_t> replicas;  // The indexes of the replicas that may serve reads.
};

struct PoolSnapshot {
  /// `servers` lists the current servers: the primary of each shard, and then all others.
  backend::PoolOptions options;
  /// Empty if the pool has no topology source, or no layout yet.
  std::vector<SnapshotShard> shards;
  std::shared_ptr<const topology::Layout> layout;  // Null in the same cases.
  /// When a refresh has last ended without replacing `layout`. It is null if `layout` is.
  std::shared_ptr<const std::atomic<base::SteadyTime>> layout_checked_at;
  std::vector<std::uint32_t> spares;  // The indexes of a cluster's primaries without slots.
  /// Selects a shard.
  std::shared_ptr<const placement::Placement> placement;
  /// The placement while no server is ejected. It is null unless the pool has a `delete_log` and a
  /// fixed list of servers. It equals `placement` if `diversion` looks after the homes of keys.
  std::shared_ptr<const placement::Placement> home_placement;
  /// Null unless options.diversion is on, and a server is absent or has just returned.
  std::shared_ptr<const Diversion> diversion;
  /// The deletes that each shard has missed. Empty without a `delete_log`.
  std::vector<std::shared_ptr<backend::DeleteLog>> delete_logs;
  /// The keys that diverted writes have left behind (leftover_sweep.h).
  struct Leftovers {
    std::shared_ptr<backend::DeleteLog> of_others;     // Those of other shards on this one.
    std::shared_ptr<backend::DeleteLog> in_stand_ins;  // This shard's, in other pools.
  };
  std::vector<Leftovers> leftovers;                   // One per shard if options.diversion is on.
  std::shared_ptr<std::atomic<bool>> is_sweep_taken;  // Null if `leftovers` is empty.
  std::vector<net::Address> addresses;  // One per server; unset while a name has no address.
  std::vector<std::shared_ptr<backend::BackendHealth>> health;  // One per server.
  net::TlsContextPtr tls;                                       // Connect with tls_of().
  std::shared_ptr<RedisShared> redis;  // Redis only; if null, workers share nothing.
  /// Redis only: the subscriptions of all workers. If null, each worker counts its own.
  std::shared_ptr<pubsub::SharedSubscriptionCounts> subscriptions;
  /// Per-server counters to share with another pool of the same worker. If empty, each backend has
  /// its own.
  std::vector<std::shared_ptr<backend::BackendStats>> stats;
  std::shared_ptr<backend::ConnectRate>
      connect_rate;  // Null: the rate of new connections is not limited.

  /// Returns null if the server at `index` is reached without TLS.
  net::TlsContextPtr tls_of(std::size_t index) const {
    return backend::tls_of(options, options.servers[index], tls);
  }
  backend::RedisOptions login_of(std::size_t index) const {
    return backend::login_of(options, options.servers[index]);
  }
  std::size_t shard_count() const {
    return shards.empty() ? options.servers.size() : shards.size();
  }
};

}  // namespace kvferry::pool
