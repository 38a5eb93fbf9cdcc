#include "core/net/wait_trial.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/net/batching.h"

namespace kvferry::net {
namespace {

/// A loop that uses less of its CPU than this has nothing to gain from a wait.
constexpr double kBusyShareMin = 0.65;
constexpr int kBusyWindowsMin = 3;
/// A trial of a wait must raise throughput by the first factor, and a trial without one by the
/// second. The scheduler hides a smaller difference.
constexpr double kSpeedupMin = 1.1;
constexpr double kSpeedupWithoutWaitMin = 1.05;
/// The load counts as a new one after an idle time, or if its rate changes by this factor.
constexpr base::Millis kIdleTimeMin{100};
constexpr double kNewRateFactor = 1.5;
/// A trial that has gained this much has succeeded. It also bounds the credit for bad windows.
constexpr double kGainMax = 2.0;
/// One window can lose this much to the scheduler alone.
constexpr double kLossMax = 0.45;

}  // namespace

void WaitTrial::note(const Sample& sample) noexcept {
  const Sample before = std::exchange(last_, sample);
  const std::chrono::duration<double> length = sample.time - before.time;
  const double rate =
      static_cast<double>(sample.work - std::min(before.work, sample.work)) / length.count();
  if (length >= kIdleTimeMin) {
    interval_.reset();
    busy_windows_ = 0;
    forget_verdicts();
    return;
  }
  if (interval_) {
    judge(rate, sample.time);
    return;
  }
  const bool is_busy = sample.cpu_time - before.cpu_time >= kBusyShareMin * length;
  if (rate == 0 || !(is_busy || sample.is_waiting)) {
    busy_windows_ = 0;
    return;
  }
  busy_windows_ = std::min(busy_windows_ + 1, kBusyWindowsMin);
  plain_rate_ += (rate - plain_rate_) / busy_windows_;
  if (busy_windows_ != kBusyWindowsMin) {
    return;
  }
  if (std::max(plain_rate_, tried_rate_) > kNewRateFactor * std::min(plain_rate_, tried_rate_)) {
    forget_verdicts();
  }
  if (sample.time - changed_ >= pause_) {
    tried_rate_ = plain_rate_;
    const bool tries_no_wait = sample.is_waiting && (prefers_no_wait_ || !is_busy);
    interval_ = tries_no_wait ? base::Micros(0) : kAutoIntervalMin;
    has_succeeded_ = false;
    gain_ = 0;
    changed_ = sample.time;
  }
}

void WaitTrial::forget_verdicts() noexcept {
  pause_ = kTrialPauseMin;
  prefers_no_wait_ = true;
}

void WaitTrial::judge(double rate, base::SteadyTime now) noexcept {
  const double speedup_min = interval_ == base::Micros(0) ? kSpeedupWithoutWaitMin : kSpeedupMin;
  gain_ = std::min(gain_ + (rate / plain_rate_) - speedup_min, kGainMax);
  has_succeeded_ = has_succeeded_ || gain_ >= kGainMax;
  if (gain_ < -kLossMax || now - changed_ >= kTrialLengthMax) {
    // A small gain does not reach kGainMax within a trial.
    has_succeeded_ = has_succeeded_ || gain_ > 0;
    prefers_no_wait_ = (interval_ == base::Micros(0)) == has_succeeded_;
    interval_.reset();
    busy_windows_ = 0;
    changed_ = now;
    pause_ = has_succeeded_ ? kTrialPauseMin : std::min(2 * pause_, kTrialPauseMax);
  }
}

}  // namespace kvferry::net
