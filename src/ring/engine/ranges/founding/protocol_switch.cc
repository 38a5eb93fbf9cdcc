#include "ring/engine/ranges/founding/protocol_switch.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/founding/failover.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/ports.h"

namespace kvferry::convergence {

ProtocolSwitch::ProtocolSwitch(NodeContext& node, StatusSender& status_sender,
                               const UnrepairableKeys& unrepairable,
                               const AntiEntropy& anti_entropy, const LogDirectory& directory,
                               Failover& failover)
    : node_(node),
      status_sender_(status_sender),
      unrepairable_(unrepairable),
      anti_entropy_(anti_entropy),
      directory_(directory),
      failover_(failover) {}

LogPhase ProtocolSwitch::phase() const {
  return node_.state.get().log.phase;
}

/// Whether this node has begun to switch from per-key Paxos to logs, and its peers must follow. A
/// node that has only ever run alone, such as a gossip seed that starts first, must not impose the
/// switch on a ring that it has yet to meet.
bool ProtocolSwitch::is_binding() const {
  return phase() != LogPhase::Off && !node_.state.get().is_solo;
}

/// Whether this node could create its replicated logs at once, with no keys left to repair or to
/// fetch from other nodes. Such work must end before the ring begins to switch from per-key Paxos
/// to logs, because client requests wait during the switch.
bool ProtocolSwitch::can_switch() const {
  const NodeState& state = node_.state.get();
  const auto is_compared = [this](NodeId id) {
    const NodeStatus* const status = node_.peers.status(id);
    return anti_entropy_.has_compared(id) || (status != nullptr && status->records == 0);
  };
  const bool are_keys_versioned = state.phase == Phase::Enforced && state.has_adopted;
  const bool has_all_keys =
      node_.state.is_whole() && node_.records.is_valid() && unrepairable_.count() == 0;
  return are_keys_versioned && has_all_keys && !node_.state.is_full() &&
         !node_.settings.withholds_logs_for_test &&
         std::ranges::all_of(node_.layout().partners(), is_compared);
}

void ProtocolSwitch::extend(NodeStatus& status) const {
  status.log_phase = is_binding() ? phase() : LogPhase::Off;
  if (status.log) {
    status.log = {.can_switch = could_switch_,
                  .latest_unordered = node_.records.latest_unordered(),
                  .databases = node_.state.opening().databases,
                  .incarnations_hash = node_.peers.incarnations_hash(),
                  .failover = failover_.status()};
  }
}

Compatibility ProtocolSwitch::absorb(NodeId sender, const NodeStatus& status) {
  // The peer omits its LogStatus until it has a status from this node, so send it one.
  // A peer keeps nothing of a non-member's status, so such a node would ask again forever.
  const std::optional<NodeStatus>& last = node_.peers.at(sender).status;
  const bool is_futile = last && !last->log && node_.members.role() != members::Role::Member;
  const bool asks_for_log = !status.log && !is_futile;
  if (asks_for_log && node_.status_schedule.is_sparse()) {
    // Send the status only to this peer. This code runs for every new connection between two nodes,
    // so with a broadcast the number of messages would grow with the cube of the number of nodes.
    node_.environment.after(base::Millis(0), [this, sender] { status_sender_.exchange(sender); });
  } else if (asks_for_log) {
    node_.announce();
  }
  if (status.rules_hash != node_.rules_hash && !failover_.tolerates(status)) {
    return Compatibility::OtherRules;
  }
  if (status.has_switched()) {
    begin();
    if (status.log) {
      failover_.absorb(status.log->failover.ordering);
    }
  }
  return Compatibility::Compatible;
}

void ProtocolSwitch::begin() {
  enter(std::max(phase(), LogPhase::Draining));
}

void ProtocolSwitch::enter(LogPhase phase) {
  KVF_CHECK(phase >= this->phase());
  if (phase != this->phase()) {
    node_.state.edit().log.phase = phase;
    node_.announce();
  }
}

void ProtocolSwitch::step() {
  if (phase() == LogPhase::Off) {
    if (std::exchange(could_switch_, can_switch()) != could_switch_) {
      node_.announce();
    }
    const auto is_ready = [this](NodeId id) {
      const NodeStatus* const status = node_.peers.in_step(id);
      return status != nullptr && status->log && status->log->can_switch;
    };
    if (could_switch_ && !directory_.layout()->ranges.empty() &&
        std::ranges::all_of(node_.roster.others(), is_ready)) {
      enter(LogPhase::Draining);
    }
  }
  if (phase() == LogPhase::Draining && awaited_ == 0) {
    enter(LogPhase::On);
    node_.log(base::LogLevel::Notice, "the ring orders each range through a log");
  }
}

OperationHandler ProtocolSwitch::await(OperationHandler done) {
  if (directory_.is_on()) {
    return done;
  }
  ++awaited_;
  return [this, done = std::move(done)](OperationResult&& result) mutable {
    KVF_CHECK(awaited_ != 0);
    if (--awaited_ == 0 && phase() == LogPhase::Draining) {
      node_.wake();
    }
    done(std::move(result));
  };
}

bool ProtocolSwitch::has_ring_switched() const {
  return phase() == LogPhase::On && std::ranges::none_of(node_.roster.others(), [this](NodeId id) {
           const NodeStatus* const status = node_.peers.status(id);
           return status != nullptr && status->log_phase != LogPhase::On &&
                  node_.peers.is_responsive(id);
         });
}

DatabaseLimits ProtocolSwitch::common_databases() const {
  if (node_.state.get().phase < Phase::Switched || directory_.layout()->ranges.empty() ||
      !(directory_.is_on() || is_due())) {
    return {};
  }
  DatabaseLimits limits = node_.state.opening().databases;
  for (const NodeId id : node_.roster.others()) {
    if (const Peer* const peer = node_.peers.find(id)) {
      limits.intersect(peer->databases);
    }
  }
  return limits;
}

bool ProtocolSwitch::is_due() const {
  return !node_.settings.withholds_logs_for_test &&
         std::ranges::all_of(node_.roster.others(),
                             [this](NodeId id) { return node_.peers.is_up(id); });
}

}  // namespace kvferry::convergence
