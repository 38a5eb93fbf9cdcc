#include "proxy/pool/redis/fleet/read_plan.h"

#include <algorithm>
#include <functional>
#include <string>

namespace kvferry::pool {
namespace {

/// Returns 0 for a server that must not serve reads.
std::uint32_t read_rank(const backend::ReadOptions& reads, backend::ReadPolicy policy,
                        bool is_primary, const std::string& zone) {
  using backend::ReadPolicy;
  constexpr std::uint32_t kUnlistedZonePercent = 100;
  const bool is_local = !zone.empty() && zone == reads.zone;
  switch (policy) {
    case ReadPolicy::Primary:
      return is_primary ? 1 : 0;
    case ReadPolicy::PreferPrimary:
      return is_primary ? 2 : 1;
    case ReadPolicy::Replica:
      return is_primary ? 0 : 1;
    case ReadPolicy::PreferReplica:
      return is_primary ? 1 : 2;
    case ReadPolicy::Any:
      return 1;
    case ReadPolicy::Zone:
      return is_primary ? 1 : 2 + static_cast<std::uint32_t>(is_local);
    case ReadPolicy::ZoneAny:
      return (is_primary ? 1U : 2U) + (is_local ? 2U : 0U);
    case ReadPolicy::Priority:
      break;
  }
  const backend::ReadPriorities& priorities = reads.priorities;
  const auto listed = priorities.zones.find(zone);
  return (is_primary ? priorities.primary : priorities.replica) *
         (listed == priorities.zones.end() ? kUnlistedZonePercent : listed->second);
}

}  // namespace

ReadPlan::ReadPlan(const PoolSnapshot& snapshot, backend::ReadPolicy policy)
    : shards_(snapshot.shard_count()) {
  const backend::ReadOptions& reads = snapshot.options.reads;
  for (std::uint32_t shard = 0; shard < shards_.size(); ++shard) {
    const auto add = [&](std::uint32_t server) {
      const std::string& zone = snapshot.options.servers[server].zone;
      if (const std::uint32_t rank = read_rank(reads, policy, server == shard, zone); rank != 0) {
        const bool is_remote = !zone.empty() && !reads.zone.empty() && zone != reads.zone;
        shards_[shard].push_back({.server = server, .rank = rank, .is_remote = is_remote});
      }
    };
    add(shard);
    if (!snapshot.shards.empty()) {
      std::ranges::for_each(snapshot.shards[shard].replicas, add);
    }
    std::ranges::sort(shards_[shard], std::greater<>(), &ReadCandidate::rank);
  }
}

}  // namespace kvferry::pool
