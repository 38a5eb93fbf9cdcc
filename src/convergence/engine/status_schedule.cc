#include "convergence/engine/status_schedule.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "convergence/engine/node.h"

namespace kvferry::convergence {
namespace {

/// Covers all of a status but the fields that change in a healthy ring or depend on the receiver.
std::uint64_t hash_news(Status status) {
  status.clock.time = 0;
  status.unix_ms = 0;
  status.records = 0;
  status.state.synced = status.state.horizon = status.state.ceiling = {};
  status.state.roster.clear();
  std::erase_if(status.incarnations,
                [](const Incarnation& one) { return one.node != kLogProtocol; });
  if (status.log) {
    status.log->latest_unordered = 0;
    for (RangeStatus& range : status.log->ranges) {
      range.lags.clear();
    }
  }
  return hash_bytes(encode(status));
}

bool is_steady(const Status& status) {
  return status.condition == Condition::Serving && !status.is_stopping &&
         status.state.outgoing.empty();
}

/// A smaller difference may be the error of the measurement.
bool is_clock_jump(std::int64_t difference_ms) {
  return std::abs(difference_ms) > kClockSampleTimeMax.count() / 2;
}

}  // namespace

void StatusSchedule::follow_roster() {
  distant_.assign(node_.roster.others().begin(), node_.roster.others().end());
  for (const NodeId partner : node_.layout().partners()) {
    std::erase(distant_, partner);
  }
  if (distant_.size() <= node_.settings.distant_statuses) {
    distant_.clear();
  }
  // Each node starts after itself, so that the nodes do not all ask the same members.
  rotation_ =
      static_cast<std::size_t>(std::ranges::upper_bound(distant_, node_.self()) - distant_.begin());
}

bool StatusSchedule::is_distant(NodeId id) const {
  return std::ranges::binary_search(distant_, id);
}

void StatusSchedule::tick() {
  if (!is_sparse() || are_all_due_ ||
      is_clock_jump(node_.clock.base_of(node_.environment.unix_ms()) - own_clock_base_ms_)) {
    exchange_all();
    return;
  }
  due_.insert(node_.layout().partners().begin(), node_.layout().partners().end());
  for (std::size_t i = 0; i < node_.settings.distant_statuses; ++i) {
    due_.insert(distant_[rotation_++ % distant_.size()]);
  }
  for (const NodeId id : std::exchange(due_, {})) {
    node_.membership.exchange(id);
  }
  if (are_all_due_) {  // These exchanges have revealed news.
    exchange_all();
  }
}

void StatusSchedule::exchange_all() {
  due_.clear();
  for (const auto& [id, peer] : node_.peers.all()) {
    node_.membership.exchange(id);
  }
  are_all_due_ = false;
  own_clock_base_ms_ = node_.clock.base_of(node_.environment.unix_ms());
}

void StatusSchedule::watch(NodeId id) {
  if (!is_distant(id) || !due_.insert(id).second) {
    return;
  }
  const Peer& peer = node_.peers.at(id);
  if (peer.link == LinkState::Up &&
      node_.environment.now() - peer.last_asked_at > node_.settings.status_interval) {
    // The caller may be in the middle of sending a message.
    node_.environment.after(base::Millis(0), [this, id] { node_.membership.exchange(id); });
  }
}

void StatusSchedule::on_composed(const Status& status) {
  if (is_sparse() && status.log) {
    const std::uint64_t hash = is_steady(status) ? hash_news(status) : 0;
    are_all_due_ = std::exchange(own_news_hash_, hash) != hash || hash == 0 || are_all_due_;
  }
}

bool StatusSchedule::review(NodeId id) {
  if (!is_sparse()) {
    return false;
  }
  Peer& peer = node_.peers.at(id);
  const Status* const status = node_.peers.in_step(id);
  if (status == nullptr || !status->log || !is_steady(*status) ||
      status->roster_hash != node_.roster.hash()) {
    due_.insert(id);
    peer.news_hash = 0;
    return true;
  }
  for (const NodeId unreached : status->log->unreached) {
    // News does not arrive by itself at a node that its peers cannot connect to.
    are_all_due_ = are_all_due_ || unreached == node_.self();
    watch(unreached);
  }
  if (!peer.clock_base_ms ||
      is_clock_jump(node_.clock.base_of(status->unix_ms) - *peer.clock_base_ms)) {
    watch(id);
  }
  const std::uint64_t hash = hash_news(*status);
  return std::exchange(peer.news_hash, hash) != hash;
}

/// Distant members learn of a silent failure only in this way. Further changes wait for tick().
void StatusSchedule::on_reach_changed() {
  if (is_sparse() && node_.environment.now() >= next_alarm_at_) {
    next_alarm_at_ = node_.environment.now() + node_.settings.status_interval;
    node_.announce();
  }
}

}  // namespace kvferry::convergence
