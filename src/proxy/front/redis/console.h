// Console holds the operator tools that all workers share: the slow log, the latency monitor,
// CLIENT PAUSE and the sampling rate of MONITOR.
//
// Lifetime:  It lives as long as the process.
// Threads:   Any thread may use it. A tool that is off costs one atomic load per request.
#pragma once

#include <atomic>
#include <cstdint>

#include "proxy/front/redis/client_pause.h"
#include "proxy/front/redis/latency_events.h"
#include "proxy/front/redis/slow_log.h"

namespace kvferry::front {

class Console {
 public:
  SlowLog slow_log;
  LatencyEvents latency_events;
  ClientPause pause;
  std::atomic<std::uint64_t> monitor_lines_lost{0};  // Dropped for slow MONITOR clients.
  std::atomic<unsigned> logged_refusals{0};          // One bit for each Refusal.
  std::atomic<bool> has_logged_events{false};        // A refused change of notify-keyspace-events.

  /// Returns whether `taken` reaches the threshold of the slow log or of the latency monitor.
  bool is_late(base::Nanos taken) const noexcept {
    return taken >= slow_log.threshold() || latency_events.includes(taken);
  }
  /// MONITOR shows one of this many requests.
  std::uint32_t monitor_rate() const noexcept {
    return monitor_rate_.load(std::memory_order_relaxed);
  }
  void set_monitor_rate(std::uint32_t rate) noexcept {
    monitor_rate_.store(rate, std::memory_order_relaxed);
  }
  /// Returns whether MONITOR shows the current request. Call it only while a client is monitoring.
  bool is_sampled() noexcept {
    const std::uint32_t rate = monitor_rate();
    return rate <= 1 || requests_seen_.fetch_add(1, std::memory_order_relaxed) % rate == 0;
  }

 private:
  std::atomic<std::uint32_t> monitor_rate_{1};
  std::atomic<std::uint64_t> requests_seen_{0};
};

}  // namespace kvferry::front
