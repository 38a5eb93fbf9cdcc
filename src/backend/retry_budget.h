// RetryBudget: how many calls may be sent again after their connection was lost.
//
// Each request earns a share of a repetition, so a backend that fails again and again gets only a
// little more than it was sent in the first place.
//
// Threads: one worker; pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvferry::backend {

class RetryBudget {
 public:
  /// So many calls may be repeated before any requests have earned it.
  static constexpr std::uint64_t kFirst = 100;

  /// Takes one repetition when there is one. `requests` have been sent so far, of which `percent`
  /// may be repeated; at most `saved_max` repetitions are saved up.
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
  static constexpr std::uint64_t kOne = 100;  // A whole repetition, in hundredths.

  std::uint64_t saved_ = kFirst * kOne;
  std::uint64_t requests_seen_ = 0;
};

}  // namespace kvferry::backend
