// HybridClock: issues stamps that follow the wall clock and exceed every stamp seen so far.
// A stamp is a logical timestamp that orders writes. Its origin breaks ties between nodes.
//
// Threads: one.
#pragma once

#include <algorithm>
#include <cstdint>

#include "ring/model/version.h"

namespace kvferry::convergence {

class HybridClock {
 public:
  explicit HybridClock(std::uint32_t origin) noexcept : origin_(origin) {}

  Stamp next(std::int64_t unix_ms) noexcept {
    last_ = std::max(last_ + 1, Stamp::at(unix_ms).time);
    return {.time = last_, .origin = origin_};
  }
  /// Stamps beyond kTimeMax are ignored, so that a damaged one cannot make the clock wrap around.
  void observe(const Stamp& stamp) noexcept {
    if (stamp.time <= kTimeMax) {
      last_ = std::max(last_, stamp.time);
    }
  }

 private:
  static constexpr std::uint64_t kTimeMax = std::uint64_t{1} << 62;

  std::uint64_t last_ = 0;
  std::uint32_t origin_;
};

}  // namespace kvferry::convergence
