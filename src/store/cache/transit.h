// Transit counts a shard's pieces that belong to no item: those of unfinished values, and those of
// replaced values that slow clients are still reading.
//
// Many clients may transfer the value of one key at once. So that they cannot evict the rest of its
// shard, the pieces beyond a share count against `memory_limit` instead of the store's memory.
//
// Threads: any.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "core/base/memory_budget.h"
#include "store/cache/piece_set.h"

namespace kvferry::store {

class Transit {
 public:
  /// `budget` must outlive this object. If it is null, all pieces count against the shard.
  Transit(base::MemoryBudget* budget, std::size_t share_bytes) noexcept
      : budget_(budget), share_(budget == nullptr ? SIZE_MAX : share_bytes / kPieceBytes + 1) {}

  void add(std::size_t pieces) noexcept {
    const std::size_t before = pieces_.fetch_add(pieces, std::memory_order_relaxed);
    recharge(before, before + pieces);
  }
  void remove(std::size_t pieces) noexcept {
    const std::size_t before = pieces_.fetch_sub(pieces, std::memory_order_relaxed);
    recharge(before, before - pieces);
  }
  /// Returns whether a value of `value_bytes` may take further pieces.
  bool has_room(std::size_t value_bytes) const noexcept {
    return excess_frames() == 0 || !budget_->is_scarce_for(value_bytes);
  }
  /// Returns the frames by which the shard may exceed its limit, once `leaving` pieces have left.
  std::size_t excess_frames(std::size_t leaving = 0) const noexcept {
    return excess_of(pieces_.load(std::memory_order_relaxed) - leaving);
  }

 private:
  std::size_t excess_of(std::size_t pieces) const noexcept {
    return (pieces - std::min(pieces, share_) + kPiecesPerFrame - 1) / kPiecesPerFrame;
  }
  void recharge(std::size_t before, std::size_t after) noexcept {
    if (std::max(before, after) > share_) [[unlikely]] {
      budget_->recharge(excess_of(before) * kFrameBytes, excess_of(after) * kFrameBytes);
    }
  }

  base::MemoryBudget* budget_;
  std::size_t share_;  // In pieces.
  std::atomic<std::size_t> pieces_{0};
};

}  // namespace kvferry::store
