// RetryBudget: limits how many calls are retried after connection losses.
//
// Each request earns a fraction of a retry, so a backend that keeps failing receives only slightly
// more than its original load.
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvferry::backend {

class RetryBudget {
 public:
  /// The retries that are available before any request has earned one.
  static constexpr std::uint64_t kFirst = 100;

  /// Spends one retry if there is one. `requests` is the running total, of which `percent` may be
  /// retried. At most `saved_max` unused retries accumulate.
  bool try_spend(std::uint64_t requests, std::uint32_t percent, std::uint64_t saved_max) noexcept {
    saved_ += (requests - requests_seen_) * percent;
    requests_seen_ = requests;
    saved_ = std::min(saved_, std::max(saved_max, kFirst) * kOne);
    if (saved_ < kOne || percent == 0) {
      return false;
    }
    saved_ -= kOne;
    return true;
  }

 private:
  static constexpr std::uint64_t kOne = 100;  // One retry, in hundredths.

  std::uint64_t saved_ = kFirst * kOne;
  std::uint64_t requests_seen_ = 0;
};

}  // namespace kvferry::backend
