// What every call that waits for the engine needs: a charge to `memory_limit`, and its answer.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "core/base/memory_budget.h"
#include "core/call/call.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

/// Charges a budget in steps, so that workers rarely touch its shared counter.
class SteppedCharge {
 public:
  /// `budget` must outlive this object, and all bytes must be removed before its destruction.
  explicit SteppedCharge(base::MemoryBudget& budget) : budget_(budget) {}

  void add(std::size_t bytes) { set(bytes_ + bytes); }
  void remove(std::size_t bytes) { set(bytes_ - bytes); }

 private:
  static constexpr std::size_t kStepBytes = std::size_t{64} << 10;

  void set(std::size_t bytes) {
    const std::size_t before = std::exchange(bytes_, bytes) / kStepBytes;
    const std::size_t after = bytes / kStepBytes;
    if (after > before) {
      budget_.charge((after - before) * kStepBytes);
    } else if (after < before) {
      budget_.release((before - after) * kStepBytes);
    }
  }

  base::MemoryBudget& budget_;
  std::size_t bytes_ = 0;
};

/// Answers `call` with the store's reply, or with the ring's error for `outcome`.
void answer_client(call::Call& call, Operation::Kind kind, Outcome outcome, std::string_view reply,
                   bool is_redis);

}  // namespace kvferry::convergence
