// WaitTrial lets an event loop try another wait between iterations than Batcher has chosen, and
// keeps it for as long as that raises throughput.
//
// Batcher can err in both directions, and only an experiment can tell. When clients and backends
// are short of CPU time, small packets cost them more than a wait does, although no backend has a
// queue. When few clients each wait for their reply, a wait leaves the backends without work,
// although they have a queue after it. A load with a fixed rate gains nothing from either trial,
// and so they become rare. A verdict holds only for the load that it was measured with, so a wait
// never meets a new load for more than a few windows without a trial.
//
// Threads: that of the loop.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/clock.h"

namespace kvferry::net {

inline constexpr base::Millis kTrialWindow{10};
/// A successful trial ends after this time too, because the load may have changed.
inline constexpr base::Millis kTrialLengthMax{1000};
/// The pause between trials doubles after each failed one, from the first limit to the second.
inline constexpr base::Millis kTrialPauseMin{30};
inline constexpr base::Millis kTrialPauseMax{5000};

class WaitTrial {
 public:
  /// The figures are totals since any fixed moment.
  struct Sample {
    base::SteadyTime time{};
    base::Nanos cpu_time{0};  // Of the loop's thread.
    std::uint64_t work = 0;   // Any measure of throughput, such as bytes from clients.
    bool is_waiting = false;  // Batcher has a wait at present.
  };

  bool needs_sample(base::SteadyTime now) const noexcept {
    return now - last_.time >= kTrialWindow;
  }
  void note(const Sample& sample) noexcept;

  /// Returns the interval of the running trial, which is zero or the shortest one.
  std::optional<base::Micros> interval() const noexcept { return interval_; }

 private:
  void forget_verdicts() noexcept;
  void judge(double rate, base::SteadyTime now) noexcept;

  Sample last_;
  double plain_rate_ = 0;  // Work per second without a trial: a moving average.
  double tried_rate_ = 0;  // The same, when the last trial began.
  double gain_ = 0;        // Of the running trial, in windows' worth of work.
  int busy_windows_ = 0;   // In a row, since the last trial.
  std::optional<base::Micros> interval_;
  bool has_succeeded_ = false;
  bool prefers_no_wait_ = true;  // Where both trials apply. A failure changes it.
  base::SteadyTime changed_{};   // When the last trial began or ended.
  base::Millis pause_ = kTrialPauseMin;
};

}  // namespace kvferry::net
