#include "ring/engine/ranges/protocol_switch.h"

#include <algorithm>
#include <utility>

#include "ring/engine/ranges/range_parts.h"

namespace kvferry::convergence {

ProtocolSwitch::ProtocolSwitch(RangeParts& parts) : parts_(parts), node_(parts.node) {}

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
    return parts_.repair.anti_entropy.has_compared(id) ||
           (status != nullptr && status->records == 0);
  };
  return state.phase == Phase::Enforced && state.has_adopted && node_.state.is_whole() &&
         node_.records.is_valid() && !node_.state.is_full() &&
         parts_.repair.puller.unrepairable_count() == 0 &&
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
                  .unreached = parts_.transport.unreached(),
                  .ranges = parts_.logs.statuses(),
                  .databases = node_.state.opening().databases,
                  .incarnations_hash = node_.peers.incarnations_hash(),
                  .failover = parts_.failover.status()};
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
    node_.environment.after(base::Millis(0),
                            [this, sender] { node_.status_exchange.exchange(sender); });
  } else if (!status.log) {
    node_.announce();
  }
  const bool has_switched = status.state.log.phase != LogPhase::Off;
  status.rules_hash ^= has_switched ? 1U : 0U;
  if (parts_.failover.tolerates(status)) {
    status.rules_hash = node_.rules_hash;
  }
  if (has_switched && status.rules_hash == node_.rules_hash) {
    enter(std::max(phase(), LogPhase::Draining));
    if (status.log) {
      parts_.failover.absorb(status.log->failover.ordering);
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
    if (could_switch_ && !parts_.logs.layout()->ranges.empty() &&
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
  if (parts_.logs.is_on()) {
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

bool ProtocolSwitch::is_offered_by_all() const {
  return node_.settings.protocol >= kLogProtocol &&
         std::ranges::all_of(node_.roster.others(), [this](NodeId id) {
           return node_.peers.is_up(id) && node_.peers.find(id)->offers_logs;
         });
}

}  // namespace kvferry::convergence
