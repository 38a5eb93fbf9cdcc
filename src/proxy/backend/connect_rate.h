// ConnectRate: limits how fast all workers together open connections to the servers of a pool, so
// that a returning server does not receive them all at once.
//
// Each connection reserves the next time slot, and slots are 1 / rate apart. As many connections as
// fit into kConnectBurst may start together.
//
// Threads: any.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "core/base/clock.h"

namespace kvferry::backend {

inline constexpr base::Millis kConnectBurst{100};

class ConnectRate {
 public:
  /// 0 means no limit.
  void set(std::uint32_t per_second) noexcept {
    per_second_.store(per_second, std::memory_order_relaxed);
  }

  /// Reserves a slot, and returns the wait until it. 0 means that the connection may start now.
  base::Nanos reserve(base::SteadyTime now) noexcept {
    const std::uint32_t rate = per_second_.load(std::memory_order_relaxed);
    if (rate == 0) {
      return base::Nanos(0);
    }
    const std::int64_t apart = base::Nanos(std::chrono::seconds(1)).count() / rate;
    const std::int64_t earliest = (now.time_since_epoch() - kConnectBurst).count();
    std::int64_t next = next_.load(std::memory_order_relaxed);
    std::int64_t mine = 0;
    do {
      mine = std::max(next, earliest);
    } while (!next_.compare_exchange_weak(next, mine + apart, std::memory_order_relaxed));
    return std::max(base::Nanos(0), base::Nanos(mine) - now.time_since_epoch());
  }

 private:
  std::atomic<std::uint32_t> per_second_{0};
  std::atomic<std::int64_t> next_{0};  // The first free slot, in nanoseconds.
};

}  // namespace kvferry::backend
