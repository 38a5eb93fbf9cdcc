// StampClock: the times that a node puts on what it says of itself.
//
// Others believe the latest time that they have heard, so it must never go back, whatever the clock
// of the machine does, and must go on at the pace of real time, or the node seems silent. After a
// restart, or against another node with the same token, it is put ahead of what others have heard.
// Threads:   values; time is handed in.
#pragma once

#include <algorithm>
#include <chrono>

#include "base/clock.h"

namespace kvferry::ring {

/// The same instant on both clocks.
struct Moment {
  base::SteadyTime steady{};
  std::chrono::sys_seconds wall{};
};

class StampClock {
 public:
  explicit StampClock(const Moment& start) noexcept
      : origin_(start.steady), at_origin_(start.wall) {}

  /// At least the time of the calendar while it follows that, and never less than before.
  std::chrono::sys_seconds read(const Moment& now) noexcept {
    const auto went = at_origin_ + std::chrono::floor<std::chrono::seconds>(now.steady - origin_);
    const auto least = follows_calendar_ ? std::max(now.wall, least_) : least_;
    if (least > went) {
      origin_ = now.steady;
      at_origin_ = least;
      return least;
    }
    return went;
  }
  /// From now on it is later than `time`.
  void pass(std::chrono::sys_seconds time) noexcept {
    least_ = std::max(least_, time + std::chrono::seconds(1));
  }
  /// From now on it keeps its pace, also when the clock of the machine is set ahead.
  void ignore_calendar() noexcept { follows_calendar_ = false; }

 private:
  base::SteadyTime origin_;
  std::chrono::sys_seconds at_origin_;
  std::chrono::sys_seconds least_{};
  bool follows_calendar_ = true;
};

}  // namespace kvferry::ring
