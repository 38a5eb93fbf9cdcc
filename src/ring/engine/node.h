// Node: owns the parts of one engine, connects them, and runs their background jobs in a fixed
// order. The parts do not know the Node, and only the files of this folder use it.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: Everything that the constructor receives by reference must outlive the node.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "ring/engine/backup/exports.h"
#include "ring/engine/keyspace/browse_service.h"
#include "ring/engine/keyspace/cold_start.h"
#include "ring/engine/load_exchange.h"
#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/follower.h"
#include "ring/engine/paxos/proposer.h"
#include "ring/engine/paxos/scrubber.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/ranges/coordinator/dispatcher.h"
#include "ring/engine/ranges/coordinator/pending_batch.h"
#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/ranges/coordinator/unordered_batch.h"
#include "ring/engine/ranges/coordinator/waits.h"
#include "ring/engine/ranges/founding/failover.h"
#include "ring/engine/ranges/founding/ordering_fence.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/repair/bypass_watch.h"
#include "ring/engine/repair/database_eraser.h"
#include "ring/engine/repair/departure.h"
#include "ring/engine/repair/early_copy.h"
#include "ring/engine/repair/handover.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/repair/refill.h"
#include "ring/engine/repair/snapshots.h"
#include "ring/engine/repair/sweeper.h"
#include "ring/engine/repair/tombstone_pressure.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/phases.h"
#include "ring/engine/state/ports.h"
#include "ring/engine/state/status_exchange.h"

namespace kvferry::convergence {

/// The calls from a Node to its owner, for the jobs that need access to the whole Node.
class NodeOwner {
 public:
  /// Asks the members to take this node's ranges away (Kind::Leave), or to remove the node once it
  /// has handed its keys over (Kind::Depart).
  virtual base::Result<void> request_own_change(members::Change::Kind kind) = 0;
  /// The Node calls this after a pass of its background jobs that has examined all members. The
  /// owner must then check whether the Routing of clients' requests has changed.
  virtual void review_routing() = 0;

 protected:
  ~NodeOwner() = default;
};

struct Node final : private JobRunner,
                    private LocalStateHost,
                    private StatusObserver,
                    private WriteObserver {
  /// The interfaces through which the Node calls its owner. The constructor calls none of them, so
  /// their objects may still be under construction.
  struct Ports {
    NodeOwner& owner;
    members::Host& members_host;
    RequestHandler& handler;
  };

  Node(const EngineDependencies& dependencies, const Ports& ports, Settings settings,
       const RingDescription& ring);

  /// Does the periodic work, and schedules itself again.
  void tick();
  /// Returns the condition that this node reports in its status, such as Serving or Recovering.
  Condition condition() const override;

  // Each of the following parts refers directly only to the parts declared before it. A part
  // reaches a later part only through an interface in a ports.h.
  EngineHost& host;
  NodeContext context;
  Phases phases{context, context.members, context.state, context.peers};
  StatusExchange status_exchange{context, phases, *this};
  LoadExchange loads{context, status_exchange};

  UnrepairableKeys unrepairable{context};
  LocalReplica replica{context, unrepairable, *this};
  DatabaseEraser eraser{context, replica};
  Puller puller{context, replica, unrepairable, logs};
  Snapshots snapshots{context};
  HintSender hint_sender{context};
  Recovery recovery{context, phases, replica, puller};
  TombstonePressure pressure{context};
  AntiEntropy anti_entropy{context, unrepairable, puller, recovery, logs, pressure};
  BypassWatch bypass_watch{context};
  Refill refill{context, logs};
  EarlyCopy early_copy{context, puller, logs};
  Departure departure{context,
                      [this] { return owner_.request_own_change(members::Change::Kind::Leave); }};
  Handover handover{context, replica, logs,
                    [this] { return owner_.request_own_change(members::Change::Kind::Depart); }};
  Sweeper sweeper{context, replica, puller, logs, pressure};

  Acceptor acceptor{context, replica, recovery};
  PaxosFollower follower{context, replica, puller, acceptor};
  UpdateSender update_sender{context, status_exchange, directory};
  Proposer proposer{context, {replica, puller, hint_sender, acceptor}, anti_entropy, directory};
  Scrubber scrubber{context, replica, recovery, acceptor, update_sender};

  LogDirectory directory{context};
  LogTransport transport{context, status_exchange, directory, logs, dispatcher};

  OrderingFence fence{context, directory};
  Failover failover;
  ProtocolSwitch protocol{context,      status_exchange, unrepairable,
                          anti_entropy, directory,       failover};

  FatalEntries fatal_entries{context.settings.log};
  RangeLogs logs{context,
                 directory,
                 {puller, directory, fence, failover, protocol},
                 {status_exchange, replica, unrepairable, puller, anti_entropy, transport, exports,
                  fatal_entries, eraser}};

  Routes routes{context, directory, transport, logs};
  UnorderedRunner unordered{context, hint_sender, update_sender, directory, protocol};
  BatchRunner batches{context, {directory, transport, fence, failover, routes, unordered}};
  Waits waits{context, directory, transport, batches};
  Dispatcher dispatcher{context, directory, transport, routes, batches, waits};

  BrowseService browse_service{context, replica, anti_entropy, directory, logs, routes};
  ColdStart cold_start{context, phases, protocol, recovery, directory};
  Exports exports{context, directory, logs, browse_service};

 private:
  // These functions implement JobRunner.
  void run_jobs(bool has_news) override;
  void send_statuses() override { context.status_schedule.exchange_all(); }

  // These functions implement LocalStateHost.
  void on_state_loaded(const NodeState& stored) override {
    status_exchange.on_state_loaded(stored);
  }
  void on_store_opened(std::span<const StoredHardState> hard_states,
                       std::vector<StoredReplica> reloaded) override;
  bool has_lost_entries(std::span<const StoredHardState> hard_states) override {
    return logs.has_lost_entries(hard_states);
  }
  void on_store_wiped() override;
  void on_store_ready() override;
  void on_new_incarnation(const Incarnation& incarnation) override {
    context.peers.learn(incarnation);
  }
  std::uint64_t record_count() const override { return context.records.count(); }
  bool has_voter_in(const Stamp& epoch) const override { return context.peers.has_voter_in(epoch); }

  // These functions implement StatusObserver.
  void on_peer_greeted(NodeId id) override { anti_entropy.schedule_now(id); }
  void on_peer_replied(NodeId id, base::SteadyTime asked_at) override {
    fence.on_reply(id, asked_at);
  }
  void on_peer_down(NodeId id) override {
    logs.on_node_down(id);
    snapshots.release(id);
  }
  void extend_status(NodeId receiver, NodeStatus& status) override;
  Compatibility absorb_status(NodeId sender, const NodeStatus& status) override;

  // This function implements WriteObserver.
  void on_unordered_write(const std::string& key, const Version& before,
                          const Version& after) override;

  NodeOwner& owner_;
};

}  // namespace kvferry::convergence
