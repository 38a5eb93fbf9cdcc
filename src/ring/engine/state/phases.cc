#include "ring/engine/state/phases.h"

#include <algorithm>
#include <utility>

#include "ring/engine/state/local_state.h"
#include "ring/engine/state/node_runtime.h"
#include "ring/engine/state/peers.h"
#include "ring/members/members.h"

namespace kvferry::convergence {
namespace {

/// Whether the store of node `id` survives a restart. Returns false for a node that has never
/// opened its store.
bool has_persistent_store(NodeId id, const NodeStatus& status) {
  return std::ranges::any_of(status.incarnations, [id](const Incarnation& incarnation) {
    return incarnation.node == id && !incarnation.is_volatile;
  });
}

}  // namespace

void Phases::advance() {
  const NodeState& state = state_.get();
  if (state.phase == Phase::Enforced && !state.is_solo) {
    return;
  }
  if (state.is_solo && has_link_in(LinkState::Incapable)) {
    // A node that discovers its peers by gossip may start without knowing any member, and then
    // begins to version its writes as a ring of one node. Return to unversioned writes, because the
    // node has since met a member that has `convergence: off`.
    state_.lose_data("");
    state_.edit().phase = Phase::Starting;
    state_.edit().horizon = state.epoch;
    has_announced_switch_ = false;
    enter(Phase::Waiting);
  }
  if (is_ring_known_ && !state_.is_unknown() && are_all_peers_in(Phase::Starting)) {
    enter(Phase::Switched);
  }
  if (has_announced_switch_ && are_all_peers_in(Phase::Switched)) {
    enter(Phase::Enforced);
    if (state.is_solo && !node_.roster.others().empty()) {
      state_.edit().is_solo = false;
      node_.announce();
    }
  }
}

void Phases::end_start() {
  if (state_.get().phase != Phase::Starting) {
    return;
  }
  const bool has_no_hope =
      !is_ring_known_ || has_link_in(LinkState::Down) || has_link_in(LinkState::Incapable);
  const bool is_settled = !state_.is_unknown() && !peers_.is_settling();
  if (!node_.is_overdue() && !(is_settled && has_no_hope)) {
    return;
  }
  if (may_serve_without_versions()) {
    enter(Phase::Waiting);
  } else if (!std::exchange(was_undecided_, true)) {
    const std::string cause =
        state_.is_ready() ? "finds no record of the ring in its store" : "cannot read its store";
    node_.log(base::LogLevel::Notice,
              "the node " + cause +
                  ", and refuses requests until it has reached a serving member or all members",
              {{"reason", obstacle()}});
  }
}

Phase Phases::announced() const {
  const Phase phase = state_.get().phase;
  return phase == Phase::Switched && !has_announced_switch_ ? Phase::Waiting : phase;
}

/// Whether there is evidence that the ring does not version its writes yet. The evidence is a
/// member with `convergence: off`, or a node with a persistent store that has reached
/// Phase::Waiting (serving without versions). A store with keys but no saved NodeState is no
/// evidence, because it may have lost that state. If no known store is persistent, the result is
/// true without evidence: such stores are empty at every start, so the ring could otherwise not
/// restart while a member is missing.
bool Phases::may_serve_without_versions() const {
  if (members_.knows_of_ring_id()) {
    return false;
  }
  if (was_waiting_ || has_link_in(LinkState::Incapable)) {
    return true;
  }
  bool is_ring_of_caches = state_.opening().is_volatile;
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = peers_.status(id);
    if (status != nullptr && has_persistent_store(id, *status)) {
      if (status->state.phase == Phase::Waiting) {
        return true;
      }
      is_ring_of_caches = false;
    }
  }
  return is_ring_of_caches;
}

bool Phases::is_undecided() const {
  return was_undecided_ && state_.get().phase == Phase::Starting;
}

/// Whether all other members are up, know the same members as this node, and have reached `phase`.
bool Phases::are_all_peers_in(Phase phase) const {
  return std::ranges::all_of(node_.roster.others(), [&](NodeId id) {
    const NodeStatus* const status = peers_.status(id);
    return status != nullptr && status->ring_hash == node_.layout().hash() &&
           status->state.phase >= phase;
  });
}

bool Phases::has_link_in(LinkState link) const {
  return std::ranges::any_of(node_.roster.others(), [&](NodeId id) {
    const LinkState state = peers_.at(id).link;
    const bool is_down = state == LinkState::Refused || is_tls_fault(state);
    return (is_down ? LinkState::Down : state) == link;
  });
}

void Phases::enter(Phase phase) {
  if (phase <= state_.get().phase) {
    return;
  }
  state_.edit().phase = phase;
  node_.announce();
  if (phase == Phase::Waiting) {
    has_waited_ = true;
  } else if (phase == Phase::Switched) {
    node_.environment.after(has_waited_ ? node_.settings.switch_delay : base::Millis(0), [this] {
      has_announced_switch_ = state_.get().phase >= Phase::Switched;
      node_.announce();
    });
  } else {
    has_announced_switch_ = true;
    node_.log(base::LogLevel::Notice, "all members have convergence on; writes are versioned");
  }
}

std::string Phases::disagreement() const {
  const bool has_list = members_.list().exists();
  if (!is_ring_known_ && !has_list) {
    return "the seed provider has not named the ring's members yet";
  }
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = peers_.status(id);
    if (status != nullptr && has_list && status->members_hash != node_.roster.hash()) {
      return node_.name(id) +
             " has another list of members than this node; wait a moment, and if "
             "that lasts, check that the two can connect to each other";
    }
    if (status != nullptr && status->ring_hash != node_.layout().hash()) {
      return node_.name(id) +
             " knows other members than this node; compare their seeds, and add a new node to "
             "those of all members";
    }
  }
  return {};
}

std::string Phases::obstacle() const {
  if (std::string cause = disagreement(); !cause.empty()) {
    return cause;
  }
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = peers_.status(id);
    if (peers_.at(id).link == LinkState::Incapable) {
      return node_.name(id) + " does not have convergence: on";
    }
    if (status == nullptr) {
      return node_.name(id) + " cannot be reached, or has other ring settings";
    }
  }
  return {};
}

}  // namespace kvferry::convergence
