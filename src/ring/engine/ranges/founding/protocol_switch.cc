#include "ring/engine/ranges/founding/protocol_switch.h"

#include <algorithm>
#include <utility>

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

/// A gossip seed that starts alone must not switch a ring that it has yet to meet.
bool ProtocolSwitch::is_binding() const {
  return phase() != LogPhase::Off && !node_.state.get().is_solo;
}

/// Requests wait until the first logs are founded, so nothing may be left that would delay that.
bool ProtocolSwitch::can_switch() const {
  const NodeState& state = node_.state.get();
  const auto is_compared = [this](NodeId id) {
    const Status* const status = node_.peers.status(id);
    return anti_entropy_.has_compared(id) || (status != nullptr && status->records == 0);
  };
  return state.phase == Phase::Enforced && state.has_adopted && node_.state.is_whole() &&
         node_.records.is_valid() && !node_.state.is_full() && unrepairable_.count() == 0 &&
         std::ranges::all_of(node_.layout().partners(), is_compared);
}

void ProtocolSwitch::extend(NodeId receiver, Status& status) const {
  if (node_.settings.protocol < kLogProtocol) {
    return;
  }
  const LogPhase announced = is_binding() ? phase() : LogPhase::Off;
  status.incarnations.push_back(
      {.node = kLogProtocol, .stamp = {.time = static_cast<std::uint64_t>(announced)}});
  status.rules_hash ^= is_binding() ? 1U : 0U;
  if (const Peer* const peer = node_.peers.find(receiver); peer != nullptr && peer->offers_logs) {
    status.log = {.can_switch = could_switch_,
                  .latest_unordered = node_.records.latest_unordered(),
                  .databases = node_.state.opening().databases,
                  .incarnations_hash = node_.peers.incarnations_hash(),
                  .failover = failover_.status()};
  }
}

void ProtocolSwitch::absorb(NodeId sender, Status& status) {
  if (node_.settings.protocol < kLogProtocol) {
    return;
  }
  Peer& peer = node_.peers.at(sender);
  const auto offer = std::ranges::find(status.incarnations, kLogProtocol, &Incarnation::node);
  peer.offers_logs = offer != status.incarnations.end();
  if (!peer.offers_logs) {
    if (is_binding()) {
      status.rules_hash ^= 1U;
    } else {
      enter(LogPhase::Off);
    }
    return;
  }
  status.state.log.phase =
      static_cast<LogPhase>(std::min(offer->stamp.time, static_cast<std::uint64_t>(LogPhase::On)));
  if (!status.log && node_.status_schedule.is_sparse()) {
    // Every new link gets here, so a status for all would grow with the cube of the ring's size.
    node_.environment.after(base::Millis(0), [this, sender] { status_sender_.exchange(sender); });
  } else if (!status.log) {
    node_.announce();
  }
  const bool has_switched = status.state.log.phase != LogPhase::Off;
  status.rules_hash ^= has_switched ? 1U : 0U;
  if (failover_.tolerates(status)) {
    status.rules_hash = node_.rules_hash;
  }
  if (has_switched && status.rules_hash == node_.rules_hash) {
    enter(std::max(phase(), LogPhase::Draining));
    if (status.log) {
      failover_.absorb(status.log->failover.ordering);
    }
  }
}

void ProtocolSwitch::enter(LogPhase phase) {
  if (phase != this->phase()) {
    node_.state.edit().log.phase = phase;
    node_.announce();
  }
}

void ProtocolSwitch::step() {
  if (phase() == LogPhase::Off && node_.settings.protocol >= kLogProtocol) {
    if (std::exchange(could_switch_, can_switch()) != could_switch_) {
      node_.announce();
    }
    const auto is_ready = [this](NodeId id) {
      const Status* const status = node_.peers.in_step(id);
      return status != nullptr && status->log && status->log->can_switch;
    };
    if (could_switch_ && !directory_.layout()->ranges.empty() &&
        std::ranges::all_of(node_.roster.others(), is_ready)) {
      enter(LogPhase::Draining);
    }
  }
  if (phase() == LogPhase::Draining && awaited_ == 0) {
    enter(LogPhase::On);
    node_.log(base::LogLevel::Notice,
              "the ring speaks protocol 2, which orders each range through a log");
  }
}

OperationHandler ProtocolSwitch::await(OperationHandler done) {
  if (directory_.is_on()) {
    return done;
  }
  ++awaited_;
  return [this, done = std::move(done)](OperationResult&& result) mutable {
    if (--awaited_ == 0 && phase() == LogPhase::Draining) {
      node_.wake();
    }
    done(std::move(result));
  };
}

bool ProtocolSwitch::has_ring_switched() const {
  return phase() == LogPhase::On && std::ranges::none_of(node_.roster.others(), [this](NodeId id) {
           const Status* const status = node_.peers.status(id);
           return status != nullptr && status->state.log.phase != LogPhase::On &&
                  node_.peers.is_responsive(id);
         });
}

DatabaseLimits ProtocolSwitch::common_databases() const {
  if (node_.state.get().phase < Phase::Switched || directory_.layout()->ranges.empty() ||
      !(directory_.is_on() || is_offered_by_all())) {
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

bool ProtocolSwitch::is_offered_by_all() const {
  return node_.settings.protocol >= kLogProtocol &&
         std::ranges::all_of(node_.roster.others(), [this](NodeId id) {
           return node_.peers.is_up(id) && node_.peers.find(id)->offers_logs;
         });
}

}  // namespace kvferry::convergence
