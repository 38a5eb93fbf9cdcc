// RateMeter: how fast counters grow, for those who ask now and then.
//
// Threads:   any.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "base/clock.h"

namespace kvferry::stats {

/// The mean rate of `Count` counters since the last question that lies a second or more back.
template <std::size_t Count>
class RateMeter {
 public:
  using Values = std::array<std::uint64_t, Count>;

  /// Per second; `values` are what the counters show at `now`.
  Values read(base::SteadyTime now, const Values& values) {
    const std::lock_guard lock(mutex_);
    const auto passed = std::chrono::duration_cast<base::Millis>(now - time_).count();
    if (passed < kStepMillis) {
      return rates_;
    }
    for (std::size_t i = 0; i < Count; ++i) {
      // Counters that a reload has taken away may leave less than there was.
      const std::uint64_t grown = values[i] < values_[i] ? 0 : values[i] - values_[i];
      rates_[i] = grown * kStepMillis / static_cast<std::uint64_t>(passed);
    }
    time_ = now;
    values_ = values;
    return rates_;
  }

 private:
  static constexpr std::int64_t kStepMillis = 1000;

  std::mutex mutex_;
  base::SteadyTime time_{};
  Values values_{};
  Values rates_{};
};

}  // namespace kvferry::stats
