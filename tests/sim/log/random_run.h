// A run in which the seed chooses the replicas, the limits, the workload and the faults.
//
// Each seed enables only some kinds of fault, and lets some of them strike at the moment of a
// certain kind of message. That reaches rare states more often than an even mixture.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/log/cluster.h"

namespace kvferry::convergence::log::sim {

struct Weakness {
  Safeguard removed = Safeguard::None;
  Neglect neglect = Neglect::None;
};

/// Returns the first violation of a promise or an invariant, or an empty string.
std::string run_random(std::uint64_t seed, Statistics& statistics, const Weakness& weakness = {});

}  // namespace kvferry::convergence::log::sim
