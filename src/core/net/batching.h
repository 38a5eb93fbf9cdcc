// Batcher decides how long an event loop waits between iterations, so that it handles several
// events per wake-up and sends fewer, larger packets.
//
// A wait costs no throughput and little latency while every backend has a queue of work anyway.
// The automatic mode therefore waits for the shortest queueing delay that it has measured.
// Distance is not queueing, and a backend that does not answer gives no measurement.
// In every mode the loop stops waiting when its waits gather too few events.
//
// Threads: that of the loop.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "core/base/clock.h"

namespace kvferry::net {

/// The range of the automatic interval. Scheduling alone causes delays below the minimum.
inline constexpr base::Micros kAutoIntervalMin{100};
inline constexpr base::Micros kAutoIntervalMax{500};
/// Measurements count for the window in which they were made and for the next one.
inline constexpr base::Millis kBatchingWindow{10};
/// The longest pause after waits that gathered nothing.
inline constexpr base::Millis kBatchingPauseMax{1280};
/// A connection's lowest latency is forgotten after one to two of these, because routes change.
inline constexpr base::Seconds kBaseLatencyPeriod{30};

class Batcher {
 public:
  /// Sets the interval that the operator has chosen: zero for no waiting, none for automatic.
  void configure(std::optional<base::Micros> chosen) noexcept { chosen_ = chosen; }

  /// Records `replies` from a connection whose requests currently queue for `queueing`.
  void note_replies(std::uint32_t replies, base::Nanos queueing) noexcept {
    current_.replies += replies;
    current_.queueing = std::min(current_.queueing, queueing);
  }
  /// Records a reply that needed no backend. Any wait would add fully to such a request's latency.
  void note_immediate_reply() noexcept { current_.queueing = base::Nanos(0); }
  /// Records that a wait, which ended at `now`, gathered `events`.
  void note_wait(base::SteadyTime now, std::size_t events) noexcept;

  /// Returns the time that should lie between the start of the iteration at `now` and the next.
  base::Micros interval(base::SteadyTime now, std::size_t calls_in_flight) noexcept;
  base::Micros latest_interval() const noexcept { return interval_; }

 private:
  struct Window {
    std::uint64_t replies = 0;
    base::Nanos queueing = base::Nanos::max();  // The shortest of all connections.
  };

  void close_window(base::SteadyTime now) noexcept;
  base::Micros automatic_interval(std::size_t calls_in_flight) const noexcept;

  std::optional<base::Micros> chosen_ = base::Micros(0);
  base::Micros interval_{0};
  Window current_;
  base::SteadyTime window_began_{};
  base::Nanos queueing_{0};        // In the previous window.
  base::Nanos time_per_reply_{0};  // In the previous window.
  std::int64_t surplus_ = 0;       // Events that recent waits gathered beyond the minimum.
  base::Millis pause_ = kBatchingWindow;
  base::SteadyTime paused_until_{};
};

/// Estimates how long the requests of one connection queue: their latency beyond its lowest.
class QueueGauge {
 public:
  void note_reply(base::Nanos latency) noexcept {
    latency_ = latency;
    ++replies_;
  }
  /// Call after the replies of one receive. The last of them is the sample: it has queued least.
  void report(Batcher& batcher, base::SteadyTime now) noexcept;

 private:
  base::Nanos latency_{0};
  base::Nanos queueing_{0};  // A moving average.
  base::Nanos lowest_ = base::Nanos::max();
  base::Nanos lowest_before_ = base::Nanos::max();  // In the previous period.
  base::SteadyTime period_began_{};
  std::uint32_t replies_ = 0;
};

}  // namespace kvferry::net
