// LatencyEvents is the latency monitor behind LATENCY LATEST, HISTORY, GRAPH and DOCTOR.
//
// An event has a name and a series of samples. A sample is the highest latency of one second in
// which the threshold was reached.
//
// Source:    redis.io, "Redis latency monitoring"; redis-server 7.0.
// Threads:   Any thread may use it. The threshold is atomic; the other methods take a lock.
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

#include "core/base/clock.h"

namespace kvferry::front {

/// The number of samples that an event keeps.
inline constexpr std::size_t kLatencySamplesMax = 160;

struct LatencySample {
  std::int64_t time = 0;  // In seconds since 1970.
  base::Millis taken{0};
};

struct LatencyEvent {
  std::string name;
  std::deque<LatencySample> samples;  // Oldest first, and never empty.
  base::Millis longest{0};            // The maximum, including discarded samples.
};

class LatencyEvents {
 public:
  /// Latencies at or above the threshold are recorded. 0 disables the monitor.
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
  /// Records a sample at `time`, in seconds since 1970. The caller must check includes() first.
  void add(std::string_view name, std::int64_t time, base::Millis taken);

  /// Returns the events sorted by name.
  std::vector<LatencyEvent> all() const;
  /// Removes the events in `names`, or all if it is empty. Returns how many were removed.
  std::size_t forget(std::span<const std::string_view> names);

 private:
  std::atomic<std::int64_t> threshold_ms_{0};
  mutable std::mutex mutex_;
  std::map<std::string, LatencyEvent, std::less<>> events_;
};

/// Returns the text of LATENCY GRAPH, with one bar for each recent sample.
std::string latency_graph(const LatencyEvent& event, std::int64_t now);
/// Returns the text of LATENCY DOCTOR.
std::string latency_report(const std::vector<LatencyEvent>& events, base::Millis threshold);

}  // namespace kvferry::front
