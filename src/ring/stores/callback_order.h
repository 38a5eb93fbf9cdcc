// CallbackOrder: runs the callbacks of a pool's operations in the order in which each server
// finished them, although an operation that spans servers must wait for the slowest one.
// The engine, which versions the keys of a ring node, relies on that order.
//
// Servers can disagree about the order of two such operations if one of them takes several round
// trips, as an inspection with digests does. Only then does a callback run out of its turn.
//
// Threads: that of the engine.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <vector>

#include "core/base/callback.h"

namespace kvferry::convergence {

class CallbackOrder {
 public:
  struct Operation {
    std::size_t server_count = 1;  // The servers that it uses.
    std::size_t arrivals = 0;
    base::Callback<void()> finish{};
  };
  using OperationPtr = std::shared_ptr<Operation>;

  explicit CallbackOrder(std::size_t server_count) : queues_(server_count) {}

  /// Whether a result that only concerns `server` may be passed on at once.
  bool is_clear(std::size_t server) const noexcept { return queues_[server].empty(); }
  /// Notes that `server` has finished its part of `operation`, and runs the callbacks that are due.
  /// Call it once for each of the operation's servers. Every `server` must be below the
  /// constructor's `server_count`.
  void on_arrival(std::size_t server, OperationPtr operation);

 private:
  /// Returns the next operation to finish, or null.
  OperationPtr find_due() const;

  std::vector<std::deque<OperationPtr>> queues_;
};

}  // namespace kvferry::convergence
