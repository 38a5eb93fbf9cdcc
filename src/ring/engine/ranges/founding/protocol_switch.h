// ProtocolSwitch: moves a ring from ordering each key by itself with Paxos to a log for each range.
// The switch starts once all members are ready.
//
//   Off --all members can switch, or one has--> Draining --the older requests have ended--> On
//
// Lifetime: The Node owns the ProtocolSwitch.
// Threads:  Only the engine's thread uses it.
#pragma once

#include <cstddef>

#include "ring/engine/state/operation.h"
#include "ring/engine/state/ports.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"

namespace kvferry::convergence {

class AntiEntropy;
class Failover;
class LogDirectory;
class StatusSender;
class UnrepairableKeys;
struct NodeContext;

class ProtocolSwitch {
 public:
  ProtocolSwitch(NodeContext& node, StatusSender& status_sender,
                 const UnrepairableKeys& unrepairable, const AntiEntropy& anti_entropy,
                 const LogDirectory& directory, Failover& failover);

  /// Adds to an outgoing `status` how far this node has switched from per-key Paxos to logs. It
  /// also fills in the LogStatus, if there is one, except for `ranges` and `unreached`.
  void extend(NodeStatus& status) const;
  /// Processes a peer's status, and returns whether this node can work with that peer. If the peer
  /// has switched to logs, this node switches too.
  Compatibility absorb(NodeId sender, const NodeStatus& status);
  /// Advances the ring's switch from per-key Paxos to a log per range, if its conditions are met.
  /// The Node calls this whenever it wakes.
  void step();
  /// Begins the switch from per-key Paxos to logs without waiting for the other members to be
  /// ready. They switch too when they receive this node's status.
  void begin();
  /// Wraps `done`, the completion handler of a request, so that the switch to logs waits for that
  /// request to finish. Returns `done` unchanged if the ring already uses logs.
  OperationHandler await(OperationHandler done);

  /// Whether this node and every reachable member have switched from per-key Paxos to logs, and
  /// have finished the requests that began before the switch.
  bool has_ring_switched() const;
  /// Whether all members are up, so that the ring will switch from per-key Paxos to logs without an
  /// operator.
  bool is_due() const;
  /// Returns the limits on Redis's numbered databases that every member's store supports, according
  /// to the members' last statuses. The number of databases is 0 if the ring cannot use logs.
  DatabaseLimits common_databases() const;

 private:
  LogPhase phase() const;
  bool is_binding() const;
  bool can_switch() const;
  void enter(LogPhase phase);

  NodeContext& node_;
  StatusSender& status_sender_;
  const UnrepairableKeys& unrepairable_;
  const AntiEntropy& anti_entropy_;
  const LogDirectory& directory_;
  Failover& failover_;
  std::size_t awaited_ = 0;
  bool could_switch_ = false;
};

}  // namespace kvferry::convergence
