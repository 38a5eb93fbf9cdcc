// JoinGate keeps /readyz failing after a start until the node has joined the ring, as
// ring/engine/state/readiness.h defines that. A rolling update therefore stops the next node only
// when this node can take its place in a majority.
//
// The gate opens once. A node that serves must not leave its load balancer when another node
// restarts, because all nodes would then leave together.
//
// Threads: Only the control thread uses this code.
#pragma once

#include <optional>
#include <string_view>

#include "core/base/clock.h"
#include "ring/model/report.h"
#include "ring/node/availability.h"

namespace kvferry::ring {

/// A starting node goes on without a member or a leader once that has been missing for this long.
/// One late reply makes a peer report a member as unreachable until its next status.
inline constexpr base::Millis kAbsenceMin{3'000};

inline constexpr std::string_view kJoiningState = "joining";

class JoinGate {
 public:
  /// Returns why the node is not ready, or an empty text. The text has static storage. `readiness`
  /// is null with `convergence: off`, where nodes do not report their connections.
  std::string_view review(const Availability& availability, const convergence::Readiness* readiness,
                          base::SteadyTime now);
  bool is_open() const noexcept { return is_open_; }

 private:
  /// Since when only a missing member or leader has kept the gate closed.
  std::optional<base::SteadyTime> absent_since_;
  bool is_open_ = false;
};

}  // namespace kvferry::ring
