// Availability says whether a node should receive clients (its readiness), and how many more
// failures its requests would survive at the node's own consistency levels.
//
// A node is ready if it reaches enough replicas of at least some keys in its own datacenter. The
// loss of one range or of another datacenter affects all nodes of this datacenter alike, so moving
// clients to another node would not help. A full store does not make a node unready either, because
// clients must be able to delete keys.
//
// An orchestrator that starts nodes in order, such as a StatefulSet, creates the next node only
// when this node is ready. So a node is excused if the first unreachable peer in `dyn_seeds` comes
// after it and has no DNS name, and the later peers without a name would complete a majority. That
// exception never applies to the last node, which is where a rolling update begins. JoinGate
// combines these results into that of /readyz.
//
// Threads: These are pure functions, which any thread may call.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "ring/model/report.h"
#include "ring/node/node_plan.h"
#include "ring/node/ring_stats.h"
#include "ring/topology/replica_counts.h"

namespace kvferry::ring {

/// The value of the Availability::spare_for_* fields while too few replicas are left, so that
/// requests already fail for some keys.
inline constexpr int kRequestsFail = -1;

struct Availability {
  /// Why the node cannot serve, or empty if it can. The text has static storage.
  std::string_view why_unready{};
  /// Whether the node is excused from `why_unready`, because its peers have yet to be created.
  bool awaits_ordered_start = false;
  /// Whether all of the following hold. The node is a member of the ring. It reaches a majority of
  /// the replicas of at least some keys in its datacenter. And it has not stopped acknowledging
  /// writes because the ring may have failed over to another datacenter.
  bool has_quorum = false;
  bool has_quorum_for_all_keys = false;
  /// Whether the node is not ready, and no request can succeed, neither at the node's consistency
  /// levels nor at the levels of any bucket type (a key prefix with its own settings).
  bool serves_nothing = false;
  std::vector<ReplicaCount> replicas{};
  int spare_for_reads = kRequestsFail;
  int spare_for_writes = kRequestsFail;
  /// How many more replicas may fail before updates (writes that depend on the old value, such as
  /// INCR) fail. Set only while the ring versions its writes (`convergence: on`).
  std::optional<int> spare_for_updates{};
};

/// Computes the node's availability. `plan` is the current description of the ring, and `report` is
/// null with `convergence: off`. `reachable` holds the peers that this node can reach
/// (RingDetails::reachable), and `nonexistent` the peers whose DNS names do not exist
/// (NodeKeeper::nonexistent_peers()).
Availability availability_of(const NodePlan& plan, const convergence::Report* report,
                             const PeerSet& reachable, const PeerSet& nonexistent);

}  // namespace kvferry::ring
