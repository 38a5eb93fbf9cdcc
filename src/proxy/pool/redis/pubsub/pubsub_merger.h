// Merges the replies of a pool's servers to PUBSUB into the reply that a single server would give.
//
// The servers see only the proxy's connections, not its clients. The merger subtracts those
// connections and adds the clients of all workers. A proxy subscribes on every server, so a count
// is the largest that a server reports, and not the sum.
//
// Source:    redis-server 7.0.
// Threads:   Any thread may merge. The counts are read under their lock.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>

#include "core/protocol/redis_commands/request.h"
#include "core/pubsub/subscription_counts.h"

namespace kvferry::pool {

/// Returns the function that merges the servers' replies to `request`, which is a PUBSUB.
/// The function keeps no view of `request`. It needs at least one whole reply and no error reply,
/// and returns false if a reply has the wrong form. Pass an empty `merged`.
std::function<bool(std::span<const std::string> replies, std::string& merged)> pubsub_merger(
    std::shared_ptr<pubsub::SharedSubscriptionCounts> shared, const redis::Request& request);

}  // namespace kvferry::pool
