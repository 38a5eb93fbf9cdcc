// RateMeter: computes the rates of `Count` counters from occasional readings.
//
// Threads: Any thread may call it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "core/base/clock.h"

namespace kvferry::stats {

template <std::size_t Count>
class RateMeter {
 public:
  using Values = std::array<std::uint64_t, Count>;

  /// Returns the mean rates per second since the previous sample. `values` are the counters at
  /// `now`. A call within a second of that sample returns the previous rates.
  Values read(base::SteadyTime now, const Values& values) {
    const std::lock_guard lock(mutex_);
    const auto passed = std::chrono::duration_cast<base::Millis>(now - time_).count();
    if (passed < kStepMillis) {
      return rates_;
    }
    for (std::size_t i = 0; i < Count; ++i) {
      // A sum shrinks when a reload removes some of its counters.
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
