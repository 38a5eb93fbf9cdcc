#include "ring/node/availability.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>

namespace kvferry::ring {
namespace {

using ReplicaField = std::uint32_t ReplicaCount::*;

constexpr std::string_view kNoQuorumState = "no_quorum";

std::uint32_t replicas_needed(Consistency level, std::uint32_t racks) {
  return level == Consistency::DcOne ? 1 : (racks / 2) + 1;
}

int spare_of(std::uint32_t available, std::uint32_t needed) {
  return available < needed ? kRequestsFail : static_cast<int>(available - needed);
}

/// Returns the replica counts of this node's datacenter. If this node was that datacenter's last
/// member and has left, the counts of another datacenter are returned instead.
const ReplicaCount& local_count(const NodePlan& plan, std::span<const ReplicaCount> counts) {
  const auto own = std::ranges::find(counts, plan.config.datacenter, &ReplicaCount::datacenter);
  return own == counts.end() ? counts.front() : *own;
}

int spare_at(Consistency level, ReplicaField available, const NodePlan& plan,
             std::span<const ReplicaCount> counts) {
  const auto spare_in = [&](const ReplicaCount& count) {
    return spare_of(count.*available, replicas_needed(level, count.racks));
  };
  return spare_in(level == Consistency::DcEachSafeQuorum
                      ? *std::ranges::min_element(counts, {}, spare_in)
                      : local_count(plan, counts));
}

int spare_in_ordering_datacenter(const NodePlan& plan, const convergence::OrderingReport& ordering,
                                 std::span<const ReplicaCount> counts) {
  const std::string& name = ordering.datacenter.empty()
                                ? plan.config.convergence.ordering_datacenter
                                : ordering.datacenter;
  const bool is_local = name == kLocalOrdering || (name.empty() && counts.size() == 1);
  const auto count = std::ranges::find(
      counts, is_local ? local_count(plan, counts).datacenter : name, &ReplicaCount::datacenter);
  if (count == counts.end() || ordering.is_fenced) {
    return kRequestsFail;
  }
  const Consistency level = plan.levels.write;
  return spare_of(count->writable_min, level == Consistency::DcOne
                                           ? (count->racks + 1) / 2
                                           : replicas_needed(level, count->racks));
}

/// Returns the health of each node of the ring, judged only by whether a worker has a usable
/// connection to the node.
std::vector<ReplicaHealth> link_health(const NodePlan& plan, const PeerSet& reachable) {
  std::vector<ReplicaHealth> health;
  for (std::uint32_t node = 0; node < plan.places.size(); ++node) {
    const PeerPlace& place = plan.places[node];
    const bool works = node == plan.whole.self ? plan.state == NodeState::Normal
                                               : reachable.contains({place.host, place.port});
    health.push_back(works ? ReplicaHealth::Working : ReplicaHealth::Missing);
  }
  return health;
}

/// Returns how many more replicas may fail before requests fail that only this node's rack may
/// answer. A rack holds one replica of each key, so the result is 0, or kRequestsFail if a node of
/// the rack is missing.
int spare_in_own_rack(const NodePlan& plan, std::span<const ReplicaHealth> health) {
  const Ring& members = *plan.whole.ring;
  for (std::uint32_t node = 0; node < health.size(); ++node) {
    if (health[node] == ReplicaHealth::Missing &&
        members.rack_of(node) == members.rack_of(plan.whole.self)) {
      return kRequestsFail;
    }
  }
  return 0;
}

/// Returns how many replicas must answer a request at the lowest consistency level that the node or
/// any of its bucket types uses.
std::uint32_t fewest_replicas_needed(const NodePlan& plan, std::uint32_t racks) {
  const auto needed = [](const Levels& levels, std::uint32_t replicas) {
    return replicas_needed(std::min(levels.read, levels.write), replicas);
  };
  std::uint32_t fewest = needed(plan.levels, racks);
  for (const BucketType& bucket : plan.config.bucket_types) {
    const std::uint32_t replicas =
        bucket.replicas_max == 0 ? racks : std::min(racks, bucket.replicas_max);
    fewest = std::min(fewest, needed(plan.levels.with(bucket.levels), replicas));
  }
  return fewest;
}

bool awaits_ordered_start(const NodePlan& plan, const PeerSet& reachable,
                          const PeerSet& nonexistent) {
  const NodeAddress& own = plan.config.peer_address();
  PeerSet expected = reachable;
  bool follows_own_seed = false;
  for (const Seed& seed : plan.config.seeds) {
    const PeerSet::value_type peer(seed.host, seed.port);
    const bool is_own = seed.host == own.host && seed.port == own.port;
    follows_own_seed = follows_own_seed || is_own;
    if (is_own || reachable.contains(peer)) {
      continue;
    }
    if (follows_own_seed && nonexistent.contains(peer)) {
      expected.insert(peer);
    } else if (expected.size() == reachable.size()) {
      return false;  // The orchestrator waits for that earlier node anyway.
    }
  }
  if (expected.size() == reachable.size()) {
    return false;
  }
  // If the awaited nodes would complete a majority, the unreachable ones cannot have one, so this
  // node keeps no client away from a working part of the ring.
  const std::vector<ReplicaCount> counts =
      count_replicas(*plan.whole.ring, link_health(plan, expected));
  const ReplicaCount& local = local_count(plan, counts);
  return local.readable_max >= replicas_needed(Consistency::DcQuorum, local.racks);
}

/// Returns the name of the state that makes the node unready for clients, or an empty text if the
/// node is ready. A node that is waiting for its peers to get `convergence: on` can be ready, or
/// else a rolling restart that turns this setting on could never get past the first node. But the
/// store of such a node may be empty, so the node is ready only if it reaches a majority of the
/// replicas, whatever its consistency level is.
std::string_view unready_state_of(const NodePlan& plan, const convergence::Report* report,
                                  const ReplicaCount& local, bool is_starting_in_order) {
  using enum convergence::Condition;
  if (!plan.exclusion.empty() && report != nullptr) {
    return convergence::name_of(report->condition);
  }
  if (!plan.is_member() || (report == nullptr && plan.state != NodeState::Normal)) {
    return dnode::name_of(plan.state);
  }
  const convergence::Condition state = report == nullptr ? Serving : report->condition;
  const bool may_serve = state == Serving || state == Adopting || state == Waiting;
  if (is_starting_in_order && (may_serve || state == Recovering)) {
    return {};
  }
  if (report != nullptr && report->ordering.is_fenced) {
    return "fenced";
  }
  if (!may_serve || (report != nullptr && report->refuses_requests)) {
    return convergence::name_of(state);
  }
  const Consistency level =
      state == Waiting ? Consistency::DcQuorum : std::max(plan.levels.read, plan.levels.write);
  return local.readable_max < replicas_needed(level, local.racks) ? kNoQuorumState
                                                                  : std::string_view();
}

}  // namespace

Availability availability_of(const NodePlan& plan, const convergence::Report* report,
                             const PeerSet& reachable, const PeerSet& nonexistent) {
  const bool is_versioned = report != nullptr && !report->replicas.empty();
  const std::vector<ReplicaHealth> links = link_health(plan, reachable);
  Availability result{.replicas = is_versioned ? report->replicas
                                               : count_replicas(*plan.whole.ring, links)};
  const std::span<const ReplicaCount> counts = result.replicas;
  const ReplicaCount& local = local_count(plan, counts);
  result.why_unready = unready_state_of(plan, report, local, false);
  result.awaits_ordered_start = awaits_ordered_start(plan, reachable, nonexistent) &&
                                unready_state_of(plan, report, local, true).empty();
  if (!plan.is_member() || (report != nullptr && report->refuses_requests)) {
    result.serves_nothing = !result.why_unready.empty();
    return result;
  }
  const std::uint32_t majority = replicas_needed(Consistency::DcQuorum, local.racks);
  const bool is_fenced = report != nullptr && report->ordering.is_fenced;
  result.has_quorum = !is_fenced && local.readable_max >= majority;
  result.has_quorum_for_all_keys = !is_fenced && local.readable_min >= majority;
  result.serves_nothing =
      !result.why_unready.empty() && local.readable_max < fewest_replicas_needed(plan, local.racks);
  const Levels& levels = plan.levels;
  result.spare_for_reads = levels.read == Consistency::DcOne && !levels.fails_over
                               ? spare_in_own_rack(plan, links)
                               : spare_at(levels.read, &ReplicaCount::readable_min, plan, counts);
  result.spare_for_writes = levels.write == Consistency::DcOne && !is_versioned
                                ? spare_in_own_rack(plan, links)
                                : spare_at(levels.write, &ReplicaCount::writable_min, plan, counts);
  if (is_versioned) {
    result.spare_for_updates = std::min(
        result.spare_for_writes, spare_in_ordering_datacenter(plan, report->ordering, counts));
  }
  return result;
}

}  // namespace kvferry::ring
