// PhiDetector: how sure we are that a node has gone silent, from the rhythm of its heartbeats.
//
// Phi is the negative decimal logarithm of the chance that a node that lives would be silent for so
// long, if its heartbeats came at random with the mean distance seen so far: 1 is one chance in
// ten, 8 one in a hundred million. Unlike a fixed time-out it follows the size of the ring and the
// quality of the network.
// Source:    N. Hayashibara and others, "The phi accrual failure detector" (2004), with
//            exponentially distributed distances.
// Threads:   values; time is handed in.
#pragma once

#include <algorithm>
#include <cstdint>
#include <numbers>

#include "base/clock.h"

namespace kvferry::ring {

/// From here on a node counts as down.
inline constexpr double kPhiDown = 8.0;
/// The mean follows about this many of the last distances.
inline constexpr std::uint32_t kPhiWindow = 100;
/// The mean never counts as shorter: times of heartbeats are whole seconds.
inline constexpr base::Millis kPhiMeanMin{1000};

class PhiDetector {
 public:
  /// The node became known at `now`; `expected` is a first guess of the distance of its heartbeats.
  PhiDetector(base::SteadyTime now, base::Millis expected) noexcept
      : last_(now), mean_ms_(static_cast<float>(expected.count())) {}

  void on_heartbeat(base::SteadyTime now) noexcept {
    // A node that was away says nothing of its rhythm: one long gap would hide the next failure.
    if (phi(now) < kPhiDown) {
      seen_ = std::min(seen_ + 1, kPhiWindow);
      mean_ms_ += (silent_ms(now) - mean_ms_) / static_cast<float>(seen_);
    }
    last_ = std::max(last_, now);
  }

  double phi(base::SteadyTime now) const noexcept {
    const double mean =
        std::max(static_cast<double>(mean_ms_), static_cast<double>(kPhiMeanMin.count()));
    return static_cast<double>(silent_ms(now)) / (mean * std::numbers::ln10);
  }
  bool is_down(base::SteadyTime now) const noexcept { return phi(now) >= kPhiDown; }
  /// Of the last heartbeat; before the first one, when the node became known.
  base::SteadyTime last() const noexcept { return last_; }

 private:
  float silent_ms(base::SteadyTime now) const noexcept {
    return std::chrono::duration<float, std::milli>(std::max(now, last_) - last_).count();
  }

  base::SteadyTime last_;
  float mean_ms_;
  std::uint32_t seen_ = 1;  // The guess counts as one distance.
};

}  // namespace kvferry::ring
