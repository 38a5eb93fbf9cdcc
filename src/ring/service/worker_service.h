// WorkerService holds everything that `convergence: on` adds to a ring node on one worker thread.
// The replication engine, which versions keys and repairs replicas, runs only on the first worker.
// A plain request is a request that bypasses the engine, and carries no version.
//
// Threads: Each object belongs to one worker thread, and only that thread uses it.
#pragma once

#include <memory>

#include "proxy/pool/pool_context.h"
#include "ring/service/coordinator.h"
#include "ring/service/engine_path.h"
#include "ring/service/engine_port.h"
#include "ring/service/engine_runner.h"
#include "ring/service/hub.h"
#include "ring/service/peer_gate.h"
#include "ring/service/replica_guard.h"
#include "ring/service/request_order.h"
#include "ring/service/sessions/client_sessions.h"

namespace kvferry::convergence {

class WorkerService {
 public:
  /// The parts of the node that the service passes requests to: `store` and `datacenter` receive
  /// the peers' unversioned requests, and `host` serves transactions. All must outlive the service.
  struct Targets {
    call::Target& store;
    call::Target& datacenter;
    SessionHost& host;
  };

  /// The objects that `context` refers to must outlive the service.
  WorkerService(std::shared_ptr<Hub> hub, const pool::PoolContext& context, bool is_redis,
                const Targets& targets);
  ~WorkerService();

  /// Starts the replication engine on this thread. Only the first worker calls this function, once,
  /// before any request.
  void start_engine(ring::PeerStats& stats, const EngineSetup& setup, const EnginePlan& plan);
  /// Returns the replication engine's runner. Returns null on all workers but the first, and after
  /// shut().
  EngineRunner* runner() const noexcept { return runner_.get(); }
  void set_buckets(ring::BucketTypes buckets) { buckets_ = std::move(buckets); }

  /// Passes a client's request to the coordinator as soon as the client's earlier requests allow.
  template <typename Request>
  void send(call::Call& call, const Request& request, const ring::LevelOverride& wanted) {
    // In Phase::Waiting, some member lacks `convergence: on`, so all requests bypass the
    // replication engine, and order_ need not keep a client's requests in order. But if the ring
    // has just fallen back to that phase, a request must still wait for the earlier requests in
    // order_.
    if (routing_.phase == Phase::Waiting && order_.is_idle()) {
      coordinator_->send(call, request, wanted);
    } else {
      order_.send(call, request, wanted);
    }
  }
  /// Turns convergence on in `coordinator`, which receives all requests from now on. The caller
  /// must keep the returned EnginePath alive as long as the coordinator, and must use neither after
  /// this service is destroyed.
  std::unique_ptr<EnginePath> attach(ring::Coordinator& coordinator);
  bool owns_key(std::string_view key) const {
    return routing_.owned.contains(coordinator_->ring().place_of(key));
  }
  /// Returns whether Routing::is_steady has been true from `time` until now. That flag means that
  /// this node's replica is up to date, and that no repair has recently replaced a key.
  bool has_been_steady_since(base::SteadyTime time) const noexcept {
    return routing_.is_steady && steady_since_ <= time;
  }
  ScriptCatalog& scripts() const noexcept { return hub_->scripts(); }
  ClientSessions& sessions() noexcept { return sessions_; }
  ReplicaGuard& guard() noexcept { return guard_; }
  ring::PeerTargets peer_targets() { return {&store_gate_, &datacenter_gate_, &port_}; }

  /// Starts transferring the leadership of this node's ranges to other nodes, and returns whether
  /// the transfer has finished. The call may be repeated. On any worker but the first, it only
  /// returns true.
  bool transfer_leaderships();
  /// Undoes transfer_leaderships(), so that the node may lead ranges again. Used when the process
  /// keeps running after all, as after a failed upgrade.
  void resume();
  /// Reports to the Hub that this worker has answered everything, once no request is left in
  /// flight. A stopping worker calls this function repeatedly after its last client has gone.
  void on_clients_gone();
  /// Returns whether a stopping node may close the connections from its peers. It may once it has
  /// transferred its leaderships and every worker has answered its clients, because the results of
  /// the clients' requests arrive on those connections.
  bool is_drained() const noexcept { return hub_->is_drained() && !hub_->has_clients(); }
  /// Returns whether shut() would interrupt no request of this worker. The first worker runs the
  /// engine for all workers, so it also waits for the other workers and for the leadership
  /// transfers.
  bool is_over() const;
  /// Stops the engine, and fails all requests.
  void shut();

 private:
  void on_routing(Routing routing);
  void stop_serving();

  std::shared_ptr<Hub> hub_;
  pool::PoolContext context_;
  ring::Coordinator* coordinator_ = nullptr;
  Routing routing_;
  base::SteadyTime steady_since_{};
  ring::BucketTypes buckets_;
  EnginePort port_;
  RequestBatcher batcher_;
  RequestOrder order_;
  ScriptMessages messages_;
  ClientSessions sessions_;
  ReplicaGuard guard_;
  PeerGate store_gate_;
  PeerGate datacenter_gate_;
  std::unique_ptr<EngineRunner> runner_;
  /// A shared pointer to this service, through which mailbox messages reach the service. shut()
  /// sets the inner pointer to null, so that late messages do nothing.
  std::shared_ptr<WorkerService*> handle_;
  bool has_clients_ = true;
};

}  // namespace kvferry::convergence
