// Chooses the node of this datacenter to which the clients of `cluster_listen` send each range's
// requests. That primary is the range's leader, or else a node that stands in and forwards them.
//
// Every node serves every key, so a wrong choice only costs time. The nodes agree as soon as they
// know the same leaders and reach the same members.
//
// Threads: one.
#pragma once

#include <vector>

#include "ring/engine/state/layout.h"
#include "ring/model/report.h"

namespace kvferry::convergence {

class LogDirectory;
struct NodeContext;

/// Returns all ranges, or none if this node has no `cluster_listen`.
std::vector<ClusterRange> report_cluster_ranges(const NodeContext& node,
                                                const LogDirectory& directory);

/// Returns the ranges whose keys this node lists for cluster clients: those whose primary it is. A
/// client may still take a former primary for one, so a node without such ranges lists those that
/// it owns, or else all. The pointers are into the present layout.
std::vector<const Range*> ranges_of_own_slots(const NodeContext& node,
                                              const LogDirectory& directory);

}  // namespace kvferry::convergence
