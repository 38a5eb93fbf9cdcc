// SideLock: keeps the logs from changing the store while an operation works on locked keys.
// The logs take no locks on keys. Any number of operations of one side may be inside together, and
// the sides take turns in the order in which they asked. The flush of a database excludes both.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "core/base/callback.h"
#include "core/base/check.h"

namespace kvferry::convergence {

class SideLock {
 public:
  enum class Side : std::uint8_t { Keys, Logs, Flush };

  /// Runs `run` inside, possibly before this returns. The caller must leave() exactly once, and
  /// must not wait for another node meanwhile.
  void enter(Side side, base::Callback<void()> run) {
    if (waiting_.empty() && admit(side)) {
      run();
    } else {
      waiting_.emplace_back(side, std::move(run));
    }
  }

  /// Operations that were waiting may run before this returns.
  void leave() {
    KVF_CHECK(inside_ != 0);
    --inside_;
    if (std::exchange(is_admitting_, true)) {
      return;
    }
    while (!waiting_.empty() && admit(waiting_.front().first)) {
      base::Callback<void()> run = std::move(waiting_.front().second);
      waiting_.pop_front();
      run();
    }
    is_admitting_ = false;
  }

  bool is_held_by(Side side) const noexcept { return inside_ != 0 && side_ == side; }

 private:
  bool admit(Side side) noexcept {
    if (inside_ != 0 && side != side_) {
      return false;
    }
    side_ = side;
    ++inside_;
    return true;
  }

  std::deque<std::pair<Side, base::Callback<void()>>> waiting_;
  std::size_t inside_ = 0;
  Side side_ = Side::Keys;
  bool is_admitting_ = false;  // A long queue must not nest on the stack.
};

}  // namespace kvferry::convergence
