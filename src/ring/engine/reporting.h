// What a node's state looks like from outside: to its peers, its workers and its operators.
// Each function returns a copy of the present state, and changes nothing.
//
// Threads: the one that runs `node`.
#pragma once

#include "ring/engine/engine.h"

namespace kvferry::convergence {

/// Returns the state that the node announces to its peers.
Condition condition_of(const Node& node);
/// Returns what the workers need to choose a node for each request.
Routing routing_of(const Node& node);
/// Returns Report::members.
std::vector<MemberReport> report_members(const Node& node);
/// Returns the state and counters for `ring status` and the metrics.
Report report_of(const Node& node);

}  // namespace kvferry::convergence
