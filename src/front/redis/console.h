// Console: what operators see and steer of the clients of Redis, over all workers: slow requests,
// late ones, a pause, the sampling of MONITOR.
//
// Lifetime:  of the process; services read it at each request, which costs a load for each thing
//            that is off.
// Threads:   any.
#pragma once

#include <atomic>
#include <cstdint>

#include "front/redis/client_pause.h"
#include "front/redis/latency_events.h"
#include "front/redis/slow_log.h"

namespace kvferry::front {

class Console {
 public:
  SlowLog slow_log;
  LatencyEvents latency_events;
  ClientPause pause;
  std::atomic<std::uint64_t> monitor_lines_lost{0};  // That clients of MONITOR were too slow for.

  /// Whether a request that has taken so long is one for the slow log, or a late one.
  bool is_late(base::Nanos taken) const noexcept {
    return taken >= slow_log.threshold() || latency_events.includes(taken);
  }
  /// MONITOR shows one request in so many; 1: all.
  std::uint32_t monitor_rate() const noexcept {
    return monitor_rate_.load(std::memory_order_relaxed);
  }
  void set_monitor_rate(std::uint32_t rate) noexcept {
    monitor_rate_.store(rate, std::memory_order_relaxed);
  }
  /// Whether the request that has come now is one of those. Asked while somebody monitors.
  bool is_sampled() noexcept {
    const std::uint32_t rate = monitor_rate();
    return rate <= 1 || requests_seen_.fetch_add(1, std::memory_order_relaxed) % rate == 0;
  }

 private:
  std::atomic<std::uint32_t> monitor_rate_{1};
  std::atomic<std::uint64_t> requests_seen_{0};
};

}  // namespace kvferry::front
