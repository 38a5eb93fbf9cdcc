// HeldReplies counts the replies that a route or its merge keeps on the heap against the memory
// limit.
//
// A route needs each reply whole, so it cannot pause one and must fail instead. It may use a
// quarter of the limit, like any client, and less once memory is scarce.
//
// Threads: One worker.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "core/base/memory_budget.h"

namespace kvferry::request {

/// The error for a memcached client whose reply does not fit.
inline constexpr std::string_view kNoRoomLine =
    "SERVER_ERROR kvferry: the reply does not fit in this client's share of memory_limit; ask for "
    "fewer values at once\r\n";

class HeldReplies {
 public:
  std::size_t bytes() const noexcept { return bytes_; }
  /// The owner must set 0 in the end.
  void set(base::MemoryBudget& budget, std::size_t bytes) noexcept {
    budget.recharge(std::exchange(bytes_, bytes), bytes);
  }
  bool is_full(const base::MemoryBudget& budget) const noexcept {
    const std::size_t quarter = bytes_ > base::kChargeStepBytes ? budget.limit_bytes() / 4 : 0;
    return quarter != 0 && (bytes_ > quarter || budget.is_scarce_for(bytes_));
  }

 private:
  std::size_t bytes_ = 0;
};

}  // namespace kvferry::request
