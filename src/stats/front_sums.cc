#include "stats/front_sums.h"

namespace kvferry::stats {

FrontSums sum_fronts(StatsRegistry& registry) {
  FrontSums sums;
  for (const auto& entry : registry.services()) {
    const front::ServiceStats& stats = *entry.stats;
    sums.connections += stats.connections.get();
    sums.accepted += stats.connections_accepted.get();
    sums.rejected += stats.connections_rejected.get();
    sums.bytes_received += stats.bytes_received.get();
    sums.bytes_sent += stats.bytes_sent.get();
    sums.authentications += stats.authentications.get();
    sums.authentications_failed += stats.authentications_failed.get();
    sums.idle_kicks += stats.idle_kicks.get();
    sums.yields += stats.yields.get();
    sums.parse_errors += stats.parse_errors.get();
    sums.memory_refusals += stats.memory_refusals.get();
    sums.inflight += stats.inflight.get();
    for (std::size_t i = 0; i < sums.requests.size(); ++i) {
      sums.requests[i] += stats.requests[i].get();
    }
    for (std::size_t i = 0; i < sums.replies.size(); ++i) {
      sums.replies[i] += stats.replies[i].get();
    }
  }
  return sums;
}

std::map<std::string, PubsubSums> sum_pubsubs_by_pool(StatsRegistry& registry) {
  std::map<std::string, PubsubSums> sums;
  for (const StatsRegistry::PubsubEntry& entry : registry.pubsubs()) {
    PubsubSums& sum = sums[entry.pool];
    sum.subscribers += entry.stats->subscribers.get();
    sum.messages += entry.stats->messages.get();
    sum.deliveries += entry.stats->deliveries.get();
    sum.gaps += entry.stats->gaps.get();
    const std::lock_guard lock(entry.counts->mutex);
    for (const call::ChannelKind kind : call::kAllChannelKinds) {
      sum.heard[static_cast<std::size_t>(kind)] = entry.counts->counts.heard(kind);
    }
  }
  return sums;
}

PubsubSums sum_pubsubs(StatsRegistry& registry) {
  PubsubSums all;
  for (const auto& [pool, sum] : sum_pubsubs_by_pool(registry)) {
    for (std::size_t i = 0; i < all.heard.size(); ++i) {
      all.heard[i] += sum.heard[i];
    }
    all.subscribers += sum.subscribers;
    all.messages += sum.messages;
    all.deliveries += sum.deliveries;
    all.gaps += sum.gaps;
  }
  return all;
}

}  // namespace kvferry::stats
