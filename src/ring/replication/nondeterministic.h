// Writes whose effect each store would choose for itself, and which cannot be made the same on all
// copies. SPOP can (pop_queue.h).
//
// It would not do to let one copy choose the id of XADD: a store rejects an id below its last one,
// so the other copies would lose entries whenever two writers overtake each other.
//
// A stream command with an option that this file does not know counts as nondeterministic.
//
// Threads:   pure.
#pragma once

#include <string_view>

#include "protocol/redis_commands/request.h"

namespace kvferry::ring {

/// The text of the error, with a remedy, for a complete `request` that would make several copies
/// differ; empty for any other.
std::string_view divergence_refusal(const redis::Request& request);

}  // namespace kvferry::ring
