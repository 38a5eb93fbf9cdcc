// LatencyEvents: the worst times of late, for LATENCY LATEST, HISTORY, GRAPH and DOCTOR.
//
// An event has a name and a series of samples: the longest time of each second in which one was
// reached that is as long as the threshold.
// Source:    redis.io, "Redis latency monitoring"; redis-server 7.0.
// Threads:   any. The threshold is one load; a lock is taken for late ones and by those who look.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"

namespace kvferry::front {

/// Samples that an event keeps.
inline constexpr std::size_t kLatencySamplesMax = 160;

struct LatencySample {
  std::int64_t time = 0;  // In seconds since 1970.
  base::Millis taken{0};
};

struct LatencyEvent {
  std::string name;
  std::deque<LatencySample> samples;  // The oldest first; never empty.
  base::Millis longest{0};            // Of all times, those that are no longer kept included.
};

class LatencyEvents {
 public:
  /// Times from this on are events; none are while it is 0.
  base::Millis threshold() const noexcept {
    return base::Millis(threshold_ms_.load(std::memory_order_relaxed));
  }
  bool includes(base::Nanos taken) const noexcept {
    const std::int64_t threshold = threshold_ms_.load(std::memory_order_relaxed);
    return threshold != 0 && taken >= base::Millis(threshold);
  }
  void set_threshold(base::Millis threshold) noexcept {
    threshold_ms_.store(threshold.count(), std::memory_order_relaxed);
  }
  void add(std::string_view name, std::int64_t time, base::Millis taken);

  /// By name.
  std::vector<LatencyEvent> all() const;
  /// Forgets the events called `names`, or all for none; gives how many there were.
  std::size_t forget(std::span<const std::string_view> names);

 private:
  std::atomic<std::int64_t> threshold_ms_{0};
  mutable std::mutex mutex_;
  std::map<std::string, LatencyEvent, std::less<>> events_;
};

/// A bar for each of the latest samples of `event`, for people.
std::string latency_graph(const LatencyEvent& event, std::int64_t now);
/// What the events say, and where to look next.
std::string latency_report(const std::vector<LatencyEvent>& events, base::Millis threshold);

}  // namespace kvferry::front
