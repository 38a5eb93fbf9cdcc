// Distributes the sockets that the new process has received over its workers.
// A plan is the configuration that the control thread sends to the workers.
//
// Threads: control. The distribute functions need the first plan to have been published.
#pragma once

#include <future>
#include <vector>

#include "core/base/log.h"
#include "core/net/socket.h"
#include "core/takeover/client_state.h"
#include "server/runtime/worker/worker_set.h"

namespace kvferry::runtime {

struct ArrivingClient {
  net::Fd socket;
  takeover::ClientState state;
};

/// Keeps the workers from accepting clients on the listeners of their first plan.
class AcceptGate {
 public:
  /// Call this before the plan is published. The workers wait until close() is called.
  /// `workers` must outlive the gate.
  explicit AcceptGate(const WorkerSet& workers);
  /// Call this once the plan is published. Each worker applies it and pauses its listeners in one
  /// event-loop iteration.
  void close();
  /// Lets the workers accept clients again. Call it after close().
  void open() const;

 private:
  const WorkerSet& workers_;
  std::promise<void> is_closed_;
};

/// Resumes each client on its listener. A client whose user, database or protocol the new
/// configuration lacks is closed, and `log` gets their number.
void distribute_clients(const WorkerSet& workers, std::vector<ArrivingClient> clients,
                        base::Log& log);

/// Makes the workers also accept on `sockets`, which a predecessor with more workers has left.
/// Closing them would reset the connections that the kernel has queued there.
void distribute_surplus_listeners(const WorkerSet& workers, std::vector<net::Fd> sockets);

}  // namespace kvferry::runtime
