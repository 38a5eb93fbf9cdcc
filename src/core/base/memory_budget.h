// MemoryBudget counts the bytes of all buffers in the process against `memory_limit`.
//
// A charge never fails. Code that starts new work must check is_exhausted() first and refuse the
// work, which bounds what is in flight. Slab pools charge whole slabs, so workers rarely touch the
// shared counter.
//
// Threads: any.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <utility>

namespace kvferry::base {

/// A holder of less than this is never refused, and is spared the cost of the shared counter.
inline constexpr std::size_t kChargeStepBytes = std::size_t{16} << 10;

class MemoryBudget {
 public:
  /// `limit_bytes` 0 means no limit.
  explicit MemoryBudget(std::size_t limit_bytes) noexcept : limit_bytes_(limit_bytes) {}

  void charge(std::size_t bytes) noexcept {
    used_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  }
  /// `bytes` must have been charged before.
  void release(std::size_t bytes) noexcept {
    used_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  }
  /// Follows a holder from `before` to `after` bytes, in steps of kChargeStepBytes.
  void recharge(std::size_t before, std::size_t after) noexcept {
    if (before / kChargeStepBytes != after / kChargeStepBytes) [[unlikely]] {
      charge(after / kChargeStepBytes * kChargeStepBytes -
             before / kChargeStepBytes * kChargeStepBytes);
    }
  }
  bool is_exhausted() const noexcept {
    const std::size_t limit = limit_bytes_.load(std::memory_order_relaxed);
    return limit != 0 && used_bytes() >= limit;
  }
  /// Returns whether a client with so many `unanswered` requests must start no further one. Long
  /// pipelines leave the last eighth to other clients.
  bool is_exhausted_for(std::size_t unanswered) const noexcept {
    constexpr std::size_t kShortPipelineMax = 8;
    const std::size_t limit = limit_bytes();
    const std::size_t used = used_bytes();
    return used >= limit - limit / 8 && limit != 0 &&
           (used >= limit || unanswered > kShortPipelineMax);
  }
  /// Returns whether a holder of `bytes` must take no more. Large holders stop first, at three
  /// quarters of the limit, which leaves room for the input buffers of a crowd of them. The last
  /// eighth is left to small requests.
  bool is_scarce_for(std::size_t bytes) const noexcept {
    constexpr std::size_t kSmallHoldersPerEighth = 64;
    const std::size_t eighth = limit_bytes() / 8;
    return eighth != 0 && bytes > kChargeStepBytes &&
           used_bytes() > (bytes > eighth / kSmallHoldersPerEighth ? 6 : 7) * eighth;
  }
  /// Returns whether a request of which `bytes` have arrived must be given up. It may take the
  /// whole limit as long as others hold little. It counts threefold, because its buffer grows by
  /// copying.
  bool must_drop_input(std::size_t bytes) const noexcept {
    return is_scarce_for(bytes) && (is_exhausted() || used_bytes() > 3 * bytes + limit_bytes() / 4);
  }
  std::size_t used_bytes() const noexcept { return used_bytes_.load(std::memory_order_relaxed); }
  std::size_t limit_bytes() const noexcept { return limit_bytes_.load(std::memory_order_relaxed); }
  void set_limit(std::size_t limit_bytes) noexcept {
    limit_bytes_.store(limit_bytes, std::memory_order_relaxed);
  }

 private:
  std::atomic<std::size_t> limit_bytes_;
  std::atomic<std::size_t> used_bytes_{0};
};

/// The bytes of one holder, which it charges to a budget in steps. The budget must outlive it.
class SteppedCharge {
 public:
  explicit SteppedCharge(MemoryBudget& budget) noexcept : budget_(budget) {}
  SteppedCharge(const SteppedCharge&) = delete;
  SteppedCharge& operator=(const SteppedCharge&) = delete;
  ~SteppedCharge() { set(0); }

  void set(std::size_t bytes) noexcept { budget_.recharge(std::exchange(bytes_, bytes), bytes); }
  void add(std::size_t bytes) noexcept { set(bytes_ + bytes); }
  void remove(std::size_t bytes) noexcept { set(bytes_ - std::min(bytes_, bytes)); }
  /// Returns whether the holder may take `bytes` more.
  bool may_add(std::size_t bytes) const noexcept { return !budget_.is_scarce_for(bytes_ + bytes); }

 private:
  MemoryBudget& budget_;
  std::size_t bytes_ = 0;
};

}  // namespace kvferry::base
