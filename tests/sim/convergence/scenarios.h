// Directed scenarios for races that random runs hardly ever reach. The seed varies their timing.
//
// Each returns the first violation of an invariant, or an empty string.
#pragma once

#include <cstdint>
#include <string>

#include "ring/model/settings.h"

namespace kvferry::convergence::sim {

/// An overwrite with a stamp from the future reaches one replica, and is then acknowledged through
/// a leader that has not seen the stamp. The stray copy must not win over a later write.
std::string run_abandoned_stamp(std::uint64_t seed, Safeguard removed);
/// A leader still holds the ballot of a tombstone whose purge all replicas have confirmed. It must
/// not write under that ballot again.
std::string run_ballot_at_horizon(std::uint64_t seed, Safeguard removed);
/// A replica loses its data between its promise and the leader's pull.
std::string run_source_loses_data(std::uint64_t seed, Safeguard removed);
/// A leader freezes after its followers have accepted an update. Another leader builds on that
/// update, and the key is then deleted. The first leader must not run the update again.
std::string run_paused_leader(std::uint64_t seed, Safeguard removed);
/// A read has a stale replica's reply, and reaches the other replicas much later.
std::string run_read_across_purge(std::uint64_t seed, Safeguard removed);
/// An update has another result on a follower, whose value was changed behind the ring.
std::string run_diverged_follower(std::uint64_t seed, Safeguard removed);

}  // namespace kvferry::convergence::sim
