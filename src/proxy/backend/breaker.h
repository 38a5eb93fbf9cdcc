// Breaker: one worker's circuit breaker for a backend on which many calls time out.
//
// It opens when more than half of at least 20 calls within 10 s have failed, and then admits half
// of the calls. Each second in which most admitted calls fail halves that share, down to one call a
// second. Each better second doubles it, until the breaker closes. An unreachable backend needs no
// breaker, because its calls are refused at once.
//
// Threads: one worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace kvferry::backend {

class Breaker {
 public:
  static constexpr std::size_t kWindowSeconds = 10;
  static constexpr std::uint64_t kCallsMin = 20;
  static constexpr std::uint32_t kHalvingsMax = 20;

  bool is_closed() const noexcept { return halvings_ == 0; }

  /// The owner must call this once a second, with the running totals.
  void tick(std::uint64_t calls, std::uint64_t failures) noexcept {
    const Sample now{.calls = calls, .failures = failures};
    const Sample second = now - last_;
    last_ = now;
    has_passed_ = false;
    if (!std::exchange(has_begun_, true)) {
      window_.fill(now);
      return;
    }
    if (halvings_ != 0) {
      const bool is_bad = second.is_bad();
      halvings_ += is_bad && halvings_ < kHalvingsMax ? 1 : 0;
      halvings_ -= is_bad ? 0 : 1;
      window_.fill(now);  // Earlier failures must not reopen it.
      return;
    }
    Sample& oldest = window_.at(next_);
    next_ = (next_ + 1) % kWindowSeconds;
    const Sample sum = now - oldest;
    oldest = now;
    if (sum.calls >= kCallsMin && sum.is_bad()) {
      halvings_ = 1;
    }
  }

  /// Returns whether one more call may pass while the breaker is open.
  bool admit() noexcept {
    const bool is_turn = (++asked_ & ((std::uint64_t{1} << halvings_) - 1)) == 0;
    const bool may_pass = is_turn || !has_passed_;
    has_passed_ = has_passed_ || may_pass;
    return may_pass;
  }

 private:
  struct Sample {
    std::uint64_t calls = 0;
    std::uint64_t failures = 0;

    Sample operator-(const Sample& earlier) const noexcept {
      return {.calls = calls - earlier.calls, .failures = failures - earlier.failures};
    }
    bool is_bad() const noexcept { return 2 * failures > calls && failures != 0; }
  };

  std::array<Sample, kWindowSeconds> window_{};  // The totals of the last seconds, circular.
  Sample last_;
  std::size_t next_ = 0;
  std::uint64_t asked_ = 0;
  std::uint32_t halvings_ = 0;
  bool has_begun_ = false;
  bool has_passed_ = false;  // In this second.
};

}  // namespace kvferry::backend
