// WorkerPause: stops the workers of the old process for a handover, reversibly. A reload that
// starts or ends a move of keys uses only the first two steps.
//
//   stop accepting --> settle --> suspend --hand_over()--> the moved clients are closed
//         |              |           |
//         +--------------+-----------+--destructor--> everything continues as before
//
// A ring node first hands over the ranges that it leads.
//
// While a session settles it starts no new request, its replies are sent, and the kernel's receive
// is cancelled. A suspended worker's thread runs nothing, so the embedded store cannot change and
// the descriptors of its clients stay valid.
//
// Threads: control, which each call blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/takeover/client_state.h"
#include "server/runtime/worker/worker_set.h"

namespace kvferry::runtime {

struct LeavingClient {
  int fd = -1;  // The client's session still owns it.
  takeover::ClientState state{};
};

struct LeavingClients {
  std::vector<LeavingClient> movable{};
  std::size_t remaining = 0;  // The number of connections that cannot move.
};

/// What becomes of the connections that do not move.
enum class Remaining : std::uint8_t {
  Drain,  // They drain as at a shutdown.
  /// They start no further request, and those with a request in flight are closed. A write that
  /// reached the embedded store after its copy would be acknowledged and then lost.
  Seal,
  /// As Seal, and the ring node stops at once. Its convergence engine would otherwise go on
  /// applying and acknowledging the writes of peers.
  SealWithRing,
};

using WorkerQuestion = std::function<bool(const Worker::Parts&)>;

/// Runs `question` on every worker, after all earlier messages. Returns whether all returned true.
/// It fails if a worker does not answer within `timeout`. That worker may still run its copy of
/// `question` later, so the function must not refer to the caller's local variables.
base::Result<bool> ask_workers(const WorkerSet& workers, base::Millis timeout,
                               const WorkerQuestion& question);

class WorkerPause {
 public:
  /// Clients get `timeout` to settle, and a worker gets as long to answer.
  /// `workers` must outlive the pause.
  WorkerPause(const WorkerSet& workers, base::Millis timeout)
      : workers_(workers), timeout_(timeout) {}
  ~WorkerPause();
  WorkerPause(const WorkerPause&) = delete;
  WorkerPause& operator=(const WorkerPause&) = delete;

  /// Stops accepting, and lets the sessions settle. Returns false if one has not done so in time.
  base::Result<bool> settle();
  /// Takes the blocked commands back from their servers until the pause ends. Call it after
  /// settle(). Returns false if a server has not given one back in time.
  base::Result<bool> park_blocked();
  /// Suspends the workers, and returns the clients of `listeners` that can move. Call it once.
  base::Result<LeavingClients> suspend(const std::vector<std::string>& listeners,
                                       Remaining remaining);
  /// Lets the workers close the moved clients and end the others. They accept no more clients.
  /// Requires: suspend() has succeeded.
  void hand_over();

 private:
  const WorkerSet& workers_;
  const base::Millis timeout_;
  std::promise<bool> is_handed_over_;  // Suspended workers wait for this.
  bool is_decided_ = false;
};

}  // namespace kvferry::runtime
