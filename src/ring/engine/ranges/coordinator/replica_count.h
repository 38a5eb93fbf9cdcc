// ReplicaCount: the progress of Engine::count_replicas(), which serves WAIT.
//
// For each range, the engine learns from the leader and a majority where the log ends. It then asks
// the other replicas for their positions until they have reached that end. The result is that of
// the range with the fewest such replicas. Like Redis's primary, one of them does not count.
//
// Threads: Any thread may use the atomic members. The others are set before the count starts.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

namespace kvferry::convergence {

class LogDirectory;
struct NodeContext;

struct ReplicaCount {
  std::int64_t wanted = 0;
  /// Runs at most once, on the engine's thread, when `found` has reached `wanted`.
  std::function<void()> on_reached{};
  std::atomic<std::int64_t> found{0};
  std::atomic<bool> is_over{false};  // Setting it cancels the count.
};

/// Updates `count` until it is over.
void start_count(NodeContext& node, const LogDirectory& directory,
                 std::shared_ptr<ReplicaCount> count);

}  // namespace kvferry::convergence
