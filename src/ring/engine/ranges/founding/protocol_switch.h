// ProtocolSwitch: moves a ring from protocol 1 to the logs once all its members can.
//
//   Off --all members can switch, or one has--> Draining --the older requests have ended--> On
//
// Lifetime: The Node owns it.
// Threads:  one.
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

  /// Adds the phase, and a LogStatus without ranges and links if the receiver understands it.
  void extend(NodeId receiver, NodeStatus& status) const;
  /// Follows a peer that has switched. After the switch, a peer without protocol 2 counts as down.
  Compatibility absorb(NodeId sender, const NodeStatus& status);
  /// The Node calls it whenever it wakes.
  void step();
  /// Begins the switch without the members that are absent. The others follow.
  void begin();
  /// Returns `done`, for which the switch waits if it has not begun yet.
  OperationHandler await(OperationHandler done);

  /// Whether no member that can be reached still runs requests from before the switch.
  bool has_ring_switched() const;
  /// Whether all members offer protocol 2, so that the switch will happen by itself.
  bool is_offered_by_all() const;
  /// Returns the databases that all members, as last heard, can hold. The count is 0 if the
  /// ring cannot use protocol 2.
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
