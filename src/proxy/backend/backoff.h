// Backoff: the delay before the next connection attempt, which doubles up to a maximum and has
// jitter. The caller supplies the random numbers.
// Threads: One thread at a time may use it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "core/base/clock.h"

namespace kvferry::backend {

class Backoff {
 public:
  Backoff(base::Millis min, base::Millis max) noexcept : min_(min), max_(max) {}

  /// Doubles the step, and returns a delay between half of it and all of it.
  base::Millis on_failure(std::uint64_t random) noexcept {
    step_ = step_.count() == 0 ? min_ : std::min(step_ * 2, max_);
    return wait(random);
  }
  /// Returns a delay for the current step without changing it.
  base::Millis wait(std::uint64_t random) const noexcept {
    const auto half = static_cast<std::uint64_t>(step_.count()) / 2;
    return base::Millis(static_cast<std::int64_t>(half + random % (half + 1)));
  }
  /// Sets the limits, which also apply to the current step. Returns whether they have changed.
  bool set_limits(base::Millis min, base::Millis max) noexcept {
    if (min == min_ && max == max_) {
      return false;
    }
    min_ = min;
    max_ = max;
    if (is_failing()) {
      step_ = std::min(std::max(step_, min_), max_);
    }
    return true;
  }
  void on_success() noexcept { step_ = base::Millis(0); }
  /// True after a failure, until a success.
  bool is_failing() const noexcept { return step_.count() != 0; }

 private:
  base::Millis min_;
  base::Millis max_;
  base::Millis step_{0};
};

/// Returns the next xorshift64 number, for jitter and random placement but not for secrets. `state`
/// must not be 0.
inline std::uint64_t next_random(std::uint64_t& state) noexcept {
  state ^= state << 13;
  state ^= state >> 7;
  state ^= state << 17;
  return state;
}

}  // namespace kvferry::backend
