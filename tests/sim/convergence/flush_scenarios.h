// Scripts in which a flush fails, and a write follows. Each needs one Safeguard of settings.h, and
// returns the first violation of an invariant, or an empty string.
#pragma once

#include <cstdint>
#include <string>

#include "ring/model/settings.h"

namespace kvferry::convergence::sim {

/// The flush reaches the leader long after its client has got an error.
std::string run_late_flush(std::uint64_t seed, Safeguard removed);
/// The leader stores the flush entry, and dies before it has sent it.
std::string run_uncommitted_flush(std::uint64_t seed, Safeguard removed);
/// The leader empties its store and dies, and the others found a new log instead of electing.
std::string run_flush_across_founding(std::uint64_t seed, Safeguard removed);

}  // namespace kvferry::convergence::sim
