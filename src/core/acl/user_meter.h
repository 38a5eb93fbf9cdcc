// UserMeter enforces one user's limits on logged-in clients and on requests, across all workers.
//
// The rate limit is a token bucket that holds one second of requests. The meter stores the time at
// which the bucket will be full again. Each request advances that time by its share of a second,
// and is refused if the time would then be more than a second ahead.
//
// Threads:   It is thread-safe and lock-free.
#pragma once

#include <atomic>
#include <cstdint>

#include "core/base/clock.h"

namespace kvferry::acl {

class UserMeter {
 public:
  /// Counts a client, or returns false if there are already `clients_max`. 0 means no limit.
  bool try_enter(std::uint32_t clients_max) noexcept {
    if (clients_.fetch_add(1, std::memory_order_relaxed) < clients_max || clients_max == 0) {
      return true;
    }
    leave();
    return false;
  }
  /// Call this exactly once for each try_enter() that has returned true.
  void leave() noexcept { clients_.fetch_sub(1, std::memory_order_relaxed); }
  std::uint32_t clients() const noexcept { return clients_.load(std::memory_order_relaxed); }

  /// Counts a request, or returns false if it exceeds the rate `per_second`, which must not be 0.
  bool take_request(std::uint32_t per_second, base::SteadyTime now) noexcept {
    const std::int64_t share = kSecond / per_second;
    const std::int64_t now_ns = base::Nanos(now.time_since_epoch()).count();
    std::int64_t full_at = full_at_.load(std::memory_order_relaxed);
    std::int64_t next = 0;
    do {
      next = (full_at > now_ns ? full_at : now_ns) + share;
      if (next > now_ns + kSecond) {
        return false;
      }
    } while (!full_at_.compare_exchange_weak(full_at, next, std::memory_order_relaxed));
    return true;
  }

 private:
  static constexpr std::int64_t kSecond = 1'000'000'000;

  std::atomic<std::uint32_t> clients_{0};
  std::atomic<std::int64_t> full_at_{0};
};

}  // namespace kvferry::acl
