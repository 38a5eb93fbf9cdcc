// HeldReplies counts the replies that a route or its merge keeps on the heap against the memory
// limit.
//
// A route needs each reply whole, so it cannot pause one and must fail instead. It may use a
// quarter of the limit, like any client, and none of the last quarter, like a pool's merge.
//
// Threads: One worker.
#pragma once

#include <cstddef>
#include <utility>

#include "core/base/memory_budget.h"

namespace kvferry::request {

class HeldReplies {
 public:
  /// Less than this never fails, and is spared the cost of the budget's shared counter.
  static constexpr std::size_t kStepBytes = std::size_t{16} << 10;

  std::size_t bytes() const noexcept { return bytes_; }
  /// The owner must set 0 in the end.
  void set(base::MemoryBudget& budget, std::size_t bytes) noexcept {
    const std::size_t before = std::exchange(bytes_, bytes) / kStepBytes;
    if (const std::size_t after = bytes / kStepBytes; after != before) [[unlikely]] {
      budget.release(before * kStepBytes);
      budget.charge(after * kStepBytes);
    }
  }
  bool is_full(const base::MemoryBudget& budget) const noexcept {
    const std::size_t quarter = bytes_ > kStepBytes ? budget.limit_bytes() / 4 : 0;
    return quarter != 0 && (bytes_ > quarter || budget.used_bytes() > 3 * quarter);
  }

 private:
  std::size_t bytes_ = 0;
};

}  // namespace kvferry::request
