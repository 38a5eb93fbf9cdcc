// WaitTrial lets a busy event loop wait between iterations for as long as that raises throughput.
//
// When clients and backends are short of CPU time, small packets cost them more than a wait does.
// No backend has a queue then, so Batcher sees no reason to wait, and only an experiment can tell.
// A load with a fixed rate gains nothing from it, and so the trials become rare.
//
// Threads: that of the loop.
#pragma once

#include <cstdint>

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
  /// Totals since any fixed moment.
  struct Sample {
    base::SteadyTime time{};
    base::Nanos cpu_time{0};  // Of the loop's thread.
    std::uint64_t work = 0;   // Any measure of throughput, such as bytes from clients.
  };

  bool needs_sample(base::SteadyTime now) const noexcept {
    return now - last_.time >= kTrialWindow;
  }
  void note(const Sample& sample) noexcept;

  /// Returns true while the loop should wait.
  bool is_running() const noexcept { return is_running_; }

 private:
  void judge(double rate, base::SteadyTime now) noexcept;

  Sample last_;
  double plain_rate_ = 0;  // Work per second without waiting: a moving average.
  double gain_ = 0;        // Of the running trial, in windows' worth of work.
  int busy_windows_ = 0;   // In a row, since the last trial.
  bool is_running_ = false;
  bool has_succeeded_ = false;
  base::SteadyTime changed_{};  // When the last trial began or ended.
  base::Millis pause_ = kTrialPauseMin;
};

}  // namespace kvferry::net
