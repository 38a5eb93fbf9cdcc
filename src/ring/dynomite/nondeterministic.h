// The ring refuses writes whose effect each store would choose for itself, unless it can make the
// effect equal on all replicas, as it does for SPOP (pop_queue.h).
//
// One replica cannot choose the id of XADD for the others. A store rejects an id below its last
// one, so the other replicas would lose entries whenever concurrent writes arrive in a different
// order.
//
// A stream command with an option that this file does not know counts as nondeterministic.
//
// Threads:   pure.
#pragma once

#include <string_view>

#include "core/protocol/redis_commands/request.h"

namespace kvferry::ring {

/// Returns an error text with a remedy if the complete `request` would make replicas diverge, and
/// otherwise "".
std::string_view divergence_refusal(const redis::Request& request);

}  // namespace kvferry::ring
