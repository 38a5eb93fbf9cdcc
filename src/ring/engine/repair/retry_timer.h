// RetryTimer: keeps a background job that has failed from starting again at once.
//
// Threads: one.
#pragma once

#include <algorithm>

#include "core/base/clock.h"

namespace kvferry::convergence {

class RetryTimer {
 public:
  static constexpr base::Millis kDelayMin{50};
  static constexpr base::Millis kDelayMax{3'200};

  bool is_due(base::SteadyTime now) const noexcept { return now >= not_before_; }
  /// Returns the delay, which doubles with each failure in a row.
  base::Millis on_failure(base::SteadyTime now) noexcept {
    delay_ = std::clamp(delay_ * 2, kDelayMin, kDelayMax);
    not_before_ = now + delay_;
    return delay_;
  }
  void reset() noexcept { *this = {}; }

 private:
  base::SteadyTime not_before_{};
  base::Millis delay_{0};
};

}  // namespace kvferry::convergence
