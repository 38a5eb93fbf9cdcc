// What a node's state looks like from outside: to its peers, its workers and its operators.
// Each function returns a copy of the present state, and changes nothing.
//
// Threads: one.
#pragma once

#include "convergence/engine/engine.h"

namespace kvferry::convergence {

Condition condition_of(const Node& node);
Routing routing_of(const Node& node);
Report report_of(const Node& node);

}  // namespace kvferry::convergence
