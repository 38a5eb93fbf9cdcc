#include "ring/topology/replica_counts.h"

#include <algorithm>

#include "core/base/check.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

std::vector<ReplicaCount> count_replicas(const Ring& ring, std::span<const ReplicaHealth> health) {
  KVF_CHECK(health.size() == ring.nodes().size());
  std::vector<ReplicaCount> counts;
  for (const Ring::Datacenter& datacenter : ring.datacenters()) {
    const std::uint32_t racks = datacenter.rack_count;
    ReplicaCount& count = counts.emplace_back(ReplicaCount{.datacenter = datacenter.name,
                                                           .racks = racks,
                                                           .readable_min = racks,
                                                           .writable_min = racks});
    for (std::uint32_t group = 0; group < ring.group_count(); ++group) {
      std::uint32_t readable = 0;
      std::uint32_t writable = 0;
      for (const std::uint32_t node : ring.owners(group).subspan(datacenter.first_rack, racks)) {
        readable += health[node] != ReplicaHealth::Missing ? 1U : 0U;
        writable += health[node] == ReplicaHealth::Working ? 1U : 0U;
      }
      count.readable_min = std::min(count.readable_min, readable);
      count.readable_max = std::max(count.readable_max, readable);
      count.writable_min = std::min(count.writable_min, writable);
    }
  }
  return counts;
}

}  // namespace kvferry::ring
