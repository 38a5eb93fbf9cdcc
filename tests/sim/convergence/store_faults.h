// The faults that leave a store's versions as they are, so that only its own node can notice them.
#pragma once

#include <cstdint>

#include "tests/sim/convergence/cluster.h"

namespace kvferry::convergence::sim {

inline constexpr std::int64_t kHourMs = 3'600'000;

/// Makes the records of some segments unreadable. The store finds that when a call needs them, or
/// when it verifies its checksums after `verify_delay` and then every second.
void damage_blocks(Run& run, Machine& machine, base::Micros verify_delay);

/// Steps the machine's clock. After a step ahead its store has dropped all values, as if each had
/// had less than that time to live.
void step_clock(Run& run, Machine& machine, std::int64_t step_ms);

/// Lets all stores report that their machine's wall clock decides when keys expire.
void follow_wall_clocks(Cluster& cluster, bool has_expiring_keys);

}  // namespace kvferry::convergence::sim
