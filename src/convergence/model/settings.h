// Settings: the configuration and the timing constants of one engine.
// The engine versions the keys of a ring node, and repairs replicas that differ.
//
// Only tests change the fields after `remote_timeout`.
#pragma once

#include <cstdint>

#include "base/clock.h"
#include "convergence/model/version.h"
#include "ring/topology/bucket_types.h"
#include "ring/topology/convergence_options.h"

namespace kvferry::convergence {

/// The simulation removes each of these in turn, to show that its checks notice.
enum class Safeguard : std::uint8_t {
  None,
  PullAfterPrepare,
  VoteBound,
  Floor,
  EqualViews,
  Horizon,
  NoVoteInRecovery,
  EraseInRecovery,
  ReexecutionLimit,
  BallotAboveAbandoned,
  BallotAboveHorizon,
  VersionCheckAfterPull,
  RivalCheck,
  PurgeDelay,
};

struct Settings {
  ring::ConvergenceOptions options{};
  /// How long a peer in the same datacenter, and in another one, may take to reply.
  base::Millis local_timeout{5'200};
  base::Millis remote_timeout{10'000};

  base::Millis repair_timeout{60'000};  // For messages on Channel::Repair.
  base::Millis status_interval{1'000};
  /// How long a coordinator repeats a request that certainly has not taken effect.
  base::Millis retry_window{2'000};
  /// How long an acknowledgement waits for the client's own rack after the quorum has voted.
  base::Millis own_rack_grace{50};
  /// How long plain writes get to finish before a node announces that it has switched over.
  base::Millis switch_delay{100};
  base::Millis horizon_lag{60'000};
  /// Must exceed all timeouts above, so that no reply from before a purge is used after it.
  base::Millis purge_delay{120'000};
  unsigned segment_bits = kSegmentBits;  // A multiple of 4.
  Safeguard removed_for_test = Safeguard::None;

  /// Whether `safeguard` is in force. Outside tests, every safeguard is.
  bool has(Safeguard safeguard) const noexcept { return removed_for_test != safeguard; }
};

}  // namespace kvferry::convergence
