// PoolSnapshot: everything that control decides about a pool, immutable, handed to every worker.
//
// A new one is published when the configuration, an address or the health of a backend changes;
// what is in use lives on until its last holder lets go.
#pragma once

#include <memory>
#include <vector>

#include "backend/connect_rate.h"
#include "backend/health.h"
#include "backend/options.h"
#include "backend/stats.h"
#include "net/address.h"
#include "net/tls_context.h"
#include "placement/placement.h"
#include "pool/redis/redis_shared.h"

namespace kvferry::pool {

struct SharedSubscriptionCounts;

struct PoolSnapshot {
  backend::PoolOptions options;
  std::shared_ptr<const placement::Placement> placement;
  std::vector<net::Address> addresses;  // One per server; unset while a name has no address.
  std::vector<std::shared_ptr<backend::BackendHealth>> health;  // One per server.
  net::TlsContextPtr tls;                                       // Null: connections in clear.
  std::shared_ptr<RedisShared> redis;  // Of Redis servers; null: workers share nothing.
  /// Of Redis only: who hears what on all workers; null: each worker counts for itself.
  std::shared_ptr<SharedSubscriptionCounts> subscriptions;
  /// Where the connections of one worker to each server count, beside others of it; none: by
  /// themselves.
  std::vector<std::shared_ptr<backend::BackendStats>> stats;
  std::shared_ptr<backend::ConnectRate>
      connect_rate;  // Null: connections are made as they are needed.
};

}  // namespace kvferry::pool
