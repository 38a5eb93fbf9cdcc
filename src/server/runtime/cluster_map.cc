#include "server/runtime/cluster_map.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "ring/gossip/node_config.h"

namespace kvferry::runtime {
namespace {

std::vector<front::SlotRun> slots_of_primary(std::string_view name,
                                             const convergence::Report& report) {
  constexpr std::uint64_t kStep = ring::place_step(ring::KeyHash::ClusterSlot);
  convergence::PlaceSet places;
  for (const convergence::ClusterRange& range : report.cluster_ranges) {
    if (range.primary == name) {
      places.add(range.places);
    }
  }
  std::vector<front::SlotRun> runs;
  for (const auto& [first, last] : places.intervals()) {
    // All keys of a slot have its first place, so a token need not be on a border.
    const front::SlotRun run{static_cast<std::uint32_t>((first + kStep - 1) / kStep),
                             static_cast<std::uint32_t>(last / kStep)};
    if (run.first <= run.last) {
      runs.push_back(run);
    }
  }
  return runs;
}

bool is_shown_as_replica(const convergence::MemberReport& member) {
  using enum convergence::Condition;
  return member.is_self || (member.is_local && member.client_ports.cluster.port != 0 &&
                            member.condition >= Recovering && member.condition <= Leaving);
}

front::ClusterNode cluster_node_of(const convergence::MemberReport& member) {
  const auto& [host, port] = member.client_ports.cluster;
  front::ClusterNode node = front::make_cluster_node(ring::NodeAddress{host, port}.to_string());
  node.is_self = member.is_self;
  return node;
}

/// Returns the primaries and then the replicas, or nothing if the report lacks some primary.
std::vector<front::ClusterNode> cluster_nodes_of(const convergence::Report& report) {
  std::vector<front::ClusterNode> nodes;
  std::map<std::string_view, std::size_t> primaries;
  std::uint32_t covered = 0;
  for (const convergence::MemberReport& member : report.members) {
    for (const front::SlotRun& run : slots_of_primary(member.name, report)) {
      if (primaries.emplace(member.name, nodes.size()).second) {
        nodes.push_back(cluster_node_of(member));
      }
      nodes.back().slots.push_back(run);
      covered += run.last - run.first + 1;
    }
  }
  if (covered != front::kClusterSlots) {
    return {};
  }
  for (const convergence::MemberReport& member : report.members) {
    if (primaries.contains(member.name) || !is_shown_as_replica(member)) {
      continue;
    }
    // It follows the primary of one of its own ranges, preferably one that has few replicas.
    std::vector<std::size_t> candidates;
    for (const convergence::ClusterRange& range : report.cluster_ranges) {
      if (primaries.contains(range.primary) && std::ranges::count(range.owners, member.name) != 0) {
        candidates.push_back(primaries.at(range.primary));
      }
    }
    const auto chosen = std::ranges::min_element(candidates, {}, [&](std::size_t index) {
      return std::ranges::count(nodes, std::optional(index), &front::ClusterNode::primary);
    });
    nodes.emplace_back(cluster_node_of(member)).primary = chosen == candidates.end() ? 0 : *chosen;
  }
  return nodes;
}

}  // namespace

std::shared_ptr<const front::ClusterFace> ClusterMap::review(const convergence::Report& report,
                                                             base::SteadyTime now) {
  if (std::vector<front::ClusterNode> nodes = cluster_nodes_of(report);
      !nodes.empty() && nodes != nodes_) {
    nodes_ = std::move(nodes);
    paused_until_ = now + kRedirectPause;
  } else if (paused_until_ && now >= *paused_until_) {
    paused_until_.reset();
  } else {
    return nullptr;
  }
  return std::make_shared<const front::ClusterFace>(nodes_, !paused_until_);
}

}  // namespace kvferry::runtime
