#include "ring/engine/state/status_schedule.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "ring/engine/state/node_runtime.h"
#include "ring/engine/state/peers.h"
#include "ring/engine/state/ports.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// The node wakes its background jobs after this many status intervals at the latest, even if no
/// member's status has changed. Clocks drift too slowly to count as a change of status.
constexpr std::uint64_t kTicksPerFullStep = 30;
/// If the machine's wall clock jumps by more than this, the node runs its background jobs at once,
/// so that it adjusts the clock from which it takes timestamps.
constexpr base::Millis kClockJitterMax{5};

/// Returns a hash that changes when a status has a change worth reacting to. It leaves out the
/// fields that change all the time in a healthy ring, and those that depend on the receiver.
std::uint64_t hash_of_changes(NodeStatus status) {
  status.clock.time = 0;
  status.unix_ms = 0;
  status.records = status.save_time_ms = 0;
  status.state.synced = status.state.horizon = status.state.ceiling = {};
  status.state.roster.clear();
  status.incarnations.clear();
  status.item_bytes_max = 0;
  status.transfer_status.reset();
  status.load.reset();
  if (status.placement) {
    status.placement->copied_segments = status.placement->store_bytes =
        status.placement->room_bytes = 0;
    for (SiteLag& site : status.placement->site_lags) {
      // A datacenter's lag counts as changed only if its whole seconds change.
      site.lag_ms /= std::milli::den;
    }
  }
  if (status.integrity) {
    status.integrity->saved_synced = {};
    status.integrity->mark = {};
  }
  if (status.log) {
    status.log->latest_unordered = 0;
    for (RangeStatus& range : status.log->ranges) {
      range.lags.clear();
    }
  }
  return hash_bytes(encode(to_wire(std::move(status))));
}

bool is_steady(const NodeStatus& status) {
  return status.condition == Condition::Serving && !status.is_stopping &&
         status.state.outgoing.empty();
}

/// Whether a clock has moved by more than the possible error of a measurement.
bool is_clock_jump(std::int64_t difference_ms) {
  return std::abs(difference_ms) > kClockSampleTimeMax.count() / 2;
}

}  // namespace

void StatusSchedule::follow_roster() {
  distant_.assign(node_.roster.others().begin(), node_.roster.others().end());
  KVF_AUDIT(std::ranges::is_sorted(distant_));
  for (const NodeId partner : node_.layout().partners()) {
    std::erase(distant_, partner);
  }
  if (distant_.size() <= node_.settings.distant_statuses) {
    distant_.clear();
  }
  // Each node starts its rotation at the id after its own, so that the nodes do not all poll the
  // same members at once.
  rotation_ =
      static_cast<std::size_t>(std::ranges::upper_bound(distant_, node_.self()) - distant_.begin());
}

bool StatusSchedule::is_distant(NodeId id) const {
  return std::ranges::binary_search(distant_, id);
}

void StatusSchedule::tick() {
  const std::int64_t base_ms = node_.clock.base_of(node_.environment.unix_ms());
  const std::int64_t moved_ms = base_ms - std::exchange(own_clock_base_ms_, base_ms);
  are_all_due_ = are_all_due_ || is_clock_jump(moved_ms);
  if (!is_sparse()) {
    exchange_all();
    return;
  }
  if (!are_all_due_) {
    // While exchange_due() composes this node's status for some peers, on_composed() may find that
    // the status has changed, so that all peers must get it. That sets `are_all_due_`, which is
    // therefore checked again below.
    exchange_due();
  }
  if (std::abs(moved_ms) > kClockJitterMax.count() || ++ticks_ % kTicksPerFullStep == 0) {
    node_.wake();
  }
  if (are_all_due_) {
    exchange_all();
  }
}

void StatusSchedule::exchange_due() {
  due_.insert(node_.layout().partners().begin(), node_.layout().partners().end());
  for (std::size_t i = 0; i < node_.settings.distant_statuses; ++i) {
    due_.insert(distant_[rotation_++ % distant_.size()]);
  }
  for (const NodeId id : std::exchange(due_, {})) {
    sender_.exchange(id);
  }
}

void StatusSchedule::exchange_all() {
  due_.clear();
  for (const auto& [id, peer] : peers_.all()) {
    sender_.exchange(id);
  }
  if (std::exchange(are_all_due_, false) && is_sparse()) {
    node_.wake();
  }
}

void StatusSchedule::watch(NodeId id) {
  if (!is_distant(id) || !due_.insert(id).second) {
    return;
  }
  const Peer& peer = peers_.at(id);
  if (peer.link == LinkState::Up &&
      node_.environment.now() - peer.last_asked_at > node_.settings.status_interval) {
    // Send from a timer, because the caller may be in the middle of sending another message.
    node_.environment.after(base::Millis(0), [this, id] { sender_.exchange(id); });
  }
}

void StatusSchedule::on_composed(NodeId receiver, NodeStatus& status) {
  if (is_sparse() && status.log) {
    const std::uint64_t hash = is_steady(status) ? hash_of_changes(status) : 0;
    are_all_due_ = std::exchange(own_changes_hash_, hash) != hash || hash == 0 || are_all_due_;
    if (missed_.erase(receiver) != 0) {
      status.log->unreached.push_back(receiver);
    }
  }
}

void StatusSchedule::follow_up(const std::vector<NodeId>& unreached) {
  for (const NodeId id : unreached) {
    if (id == node_.self()) {
      // Some member cannot reach this node to report its changes, so poll all members.
      are_all_due_ = true;
    } else if (peers_.is_up(id)) {
      missed_.insert(id);
      watch(id);
    }
  }
}

bool StatusSchedule::review(NodeId id) {
  if (!is_sparse()) {
    return false;
  }
  Peer& peer = peers_.at(id);
  const NodeStatus* const status = peers_.status(id);
  // Ignore a peer's list of the members that it cannot reach while that peer is starting, because
  // it has yet to connect to most members. A starting peer sets `is_stopping` too.
  if (status != nullptr && status->log && !status->is_stopping) {
    follow_up(status->log->unreached);
  }
  const bool is_in_step = status != nullptr && peers_.in_step(id) != nullptr &&
                          status->members_hash == node_.roster.hash();
  if (!is_in_step || !status->log || !is_steady(*status)) {
    due_.insert(id);
    peer.changes_hash = 0;
    return true;
  }
  if (!peer.clock_base_ms ||
      is_clock_jump(node_.clock.base_of(status->unix_ms) - *peer.clock_base_ms)) {
    watch(id);
  }
  const std::uint64_t hash = hash_of_changes(*status);
  const std::int64_t base_ms = peer.clock_base_ms.value_or(0);
  const bool has_jumped =
      is_clock_jump(base_ms - std::exchange(peer.reviewed_clock_base_ms, base_ms));
  return std::exchange(peer.changes_hash, hash) != hash || has_jumped;
}

/// Sends this node's status, which lists the members that it cannot reach, to all members at once.
/// A member that rarely polls a failed node has no other way to learn quickly of the failure. If
/// the list changes again within the same status interval, the next tick() sends it.
void StatusSchedule::on_reach_changed() {
  if (is_sparse() && node_.environment.now() >= next_alarm_at_) {
    next_alarm_at_ = node_.environment.now() + node_.settings.status_interval;
    node_.announce();
  }
}

}  // namespace kvferry::convergence
