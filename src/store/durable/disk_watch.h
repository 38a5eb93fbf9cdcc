// DiskWatch: notices that commits are slow, or that one hangs. A single slow commit is no news,
// because a busy machine has those now and then.
//
// Threads: any, but only one commit runs at a time.
#pragma once

#include <atomic>

#include "core/base/clock.h"

namespace kvferry::durable {

/// A disk is slow if two commits in a row take this long.
inline constexpr base::Millis kSlowCommitTime{500};
/// It also is while one commit has been running for this long.
inline constexpr base::Millis kHungCommitTime{3'000};
/// An idle store counts as slow for this long after its last slow commit.
inline constexpr base::Millis kSlowDiskMemory{10'000};
inline constexpr base::Seconds kSlowDiskWarningInterval{60};

class DiskWatch {
 public:
  void begin_commit(base::SteadyTime now) noexcept { began_ = now; }
  void end_commit(base::SteadyTime now) noexcept {
    const auto taken = std::chrono::floor<base::Millis>(now - began_.exchange({}));
    const bool was_slow = last_time_.exchange(taken) >= kSlowCommitTime;
    slow_until_ = was_slow && taken >= kSlowCommitTime ? now + kSlowDiskMemory : base::SteadyTime();
  }

  /// Returns how long commits take if the disk is slow, and otherwise 0.
  base::Millis slow_time(base::SteadyTime now) const noexcept {
    const base::SteadyTime began = began_;
    if (began != base::SteadyTime() && now - began >= kHungCommitTime) {
      return std::chrono::floor<base::Millis>(now - began);
    }
    return now < slow_until_.load() ? last_time_.load() : base::Millis(0);
  }

  /// Returns true to one caller in each kSlowDiskWarningInterval.
  bool claim_warning(base::SteadyTime now) noexcept {
    base::SteadyTime due = next_warning_;
    return now >= due && next_warning_.compare_exchange_strong(due, now + kSlowDiskWarningInterval);
  }

 private:
  std::atomic<base::SteadyTime> began_{};  // It is zero between commits.
  std::atomic<base::Millis> last_time_{};
  std::atomic<base::SteadyTime> slow_until_{};
  std::atomic<base::SteadyTime> next_warning_{};
};

}  // namespace kvferry::durable
