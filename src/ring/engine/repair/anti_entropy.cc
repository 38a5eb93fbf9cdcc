#include "ring/engine/repair/anti_entropy.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/repair/round.h"
#include "ring/engine/repair/tombstone_pressure.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// While tombstones must be purged urgently, a node starts at most this many repair rounds with
/// each peer per status interval (1 s by default).
constexpr int kUrgentRoundsPerStatus = 4;
/// The longest time for which repair rounds with a recovering or lagging peer are postponed.
/// Without a limit, the monitoring alert for a long time without a completed round would fire.
constexpr base::Seconds kRoundPauseMax{120};
/// A repair round that can be postponed lists keys only if at most one in this many segments (hash
/// buckets of keys) differs, which is 256 of 65,536.
constexpr std::size_t kRoutineSegmentRatio = 256;

}  // namespace

AntiEntropy::AntiEntropy(NodeContext& node, UnrepairableKeys& unrepairable, Puller& puller,
                         const Recovery& recovery, LocalLogs& logs,
                         const TombstonePressure& pressure)
    : node_(node),
      unrepairable_(unrepairable),
      puller_(puller),
      recovery_(recovery),
      logs_(logs),
      pressure_(pressure),
      started_at_(node.environment.now()) {}

void AntiEntropy::schedule_now(NodeId peer) {
  schedules_[peer].due = {};
  schedules_[peer].retry.reset();
  schedules_[peer].is_compared = false;
}

void AntiEntropy::request_pass() {
  pass_size_ = 0;
  for (const NodeId partner : node_.layout().partners()) {
    schedule_now(partner);
    schedules_[partner].is_requested = true;
    ++pass_size_;
  }
  passes_ += pass_size_ == 0 ? 1 : 0;
  node_.wake();
}

void AntiEntropy::step() {
  const bool is_new_ring = std::exchange(ring_hash_, node_.layout().hash()) != ring_hash_;
  if (std::exchange(generation_, node_.state.generation()) != generation_ || is_new_ring) {
    saved_synced_ = {};
    for (auto& [peer, schedule] : schedules_) {
      schedule.synced = {};
      schedule.due = {};
    }
  }
  if (!std::exchange(was_urgent_, pressure_.is_urgent()) && was_urgent_) {
    for (auto& [peer, schedule] : schedules_) {
      schedule.due = {};
    }
  }
  if (is_in_round_ || node_.state.get().phase < Phase::Enforced || !node_.records.is_valid()) {
    return;
  }
  if (std::ranges::all_of(node_.layout().partners(), [this](NodeId id) {
        return !node_.peers.at(id).is_local || !schedules_[id].synced.is_zero();
      })) {
    compared_ring_hash_ = ring_hash_;
  }
  finish_pass();
  advance_synced();
  advance_horizon();
  // A recovery runs its own repair rounds, so anti-entropy would only copy the same keys again.
  if (recovery_.is_running()) {
    return;
  }
  const base::SteadyTime now = node_.environment.now();
  std::optional<std::pair<base::SteadyTime, NodeId>> next;
  for (const NodeId partner : node_.layout().partners()) {
    Schedule& schedule = schedules_[partner];
    const bool is_due = schedule.due <= now && schedule.retry.is_due(now);
    const bool is_earliest = !next || schedule.due < next->first;
    const NodeStatus* const status = node_.peers.in_step(partner);
    if (is_due && is_earliest && status != nullptr && !awaits_log(partner, *status, schedule)) {
      next = {schedule.due, partner};
    }
  }
  if (next) {
    start_round(next->second);
  }
}

/// Whether a repair round (a comparison of key versions) with `partner` may be postponed when many
/// keys differ. That is so if every replica already has the partner's writes that bypassed the
/// replication logs. The differences are then only keys that a log or a recovery is about to
/// deliver. The only cost is that NodeState::synced, the time up to which this node counts as
/// repaired, advances later.
bool AntiEntropy::may_wait(NodeId partner, const Schedule& schedule) const {
  const NodeStatus* const status = node_.peers.in_step(partner);
  // Check that every replica has the partner's newest write that bypassed the logs. settled() is
  // the time up to which that is certain. The time of the last repair (`synced`) proves less,
  // because a delayed write with an earlier timestamp may arrive after that repair has ended.
  const bool has_no_unordered_writes = logs_.has_logs() && status != nullptr && status->log &&
                                       status->log->latest_unordered <= node_.settled().time;
  // The round must not be postponed if a datacenter failover, an urgent purge of tombstones or an
  // operator is waiting for the round.
  const bool is_awaited = node_.settled() < node_.state.get().ordering.stamp ||
                          pressure_.is_urgent() || schedule.is_requested;
  return has_no_unordered_writes && !is_awaited &&
         node_.environment.now() - synced_at(partner) < kRoundPauseMax;
}

/// Whether a repair round with a peer in another datacenter should wait until the replication log
/// has caught up. The round would list keys that the log is already sending, and would use the same
/// link that is already too slow for the log.
bool AntiEntropy::awaits_log(NodeId partner, const NodeStatus& status, Schedule& schedule) {
  if (node_.peers.at(partner).is_local || schedule.is_requested || !status.log ||
      pressure_.is_urgent()) {
    return false;
  }
  // Do not delay the first repair round after a reconnection if the partner has newer writes that
  // bypassed the log, as during a partition. The log does not deliver those writes, and an update
  // through the log, such as INCR, could overwrite them without having seen them.
  if (!schedule.is_compared && status.log->latest_unordered > schedule.synced.time) {
    return false;
  }
  const base::SteadyTime now = node_.environment.now();
  schedule.awaits_log_since = schedule.awaits_log_since.value_or(now);
  return now - *schedule.awaits_log_since < kRoundPauseMax &&
         std::max(logs_.site_lag_of(partner), logs_.site_lag_of(node_.self())) > kSecondLookDelay;
}

base::Millis AntiEntropy::round_interval() const {
  const base::Millis usual = node_.settings.options.repair_interval;
  const base::Millis urgent = node_.settings.status_interval / kUrgentRoundsPerStatus;
  return pressure_.is_urgent() ? std::min(usual, urgent) : usual;
}

void AntiEntropy::start_round(NodeId peer) {
  is_in_round_ = true;
  is_round_put_off_ = false;
  round_ = {};
  const base::SteadyTime began = node_.environment.now();
  Schedule& schedule = schedules_[peer];
  schedule.awaits_log_since.reset();
  schedule.due = began + round_interval();
  node_.environment.after(round_interval(), [this] { node_.wake_for_routine(); });
  RoundOptions options;
  options.places = node_.layout().owned();
  options.looks_twice = true;
  options.progress = &round_;
  options.may_list = [this, peer, &schedule](std::size_t segments) {
    is_round_put_off_ =
        segments > node_.records.segment_count() / kRoutineSegmentRatio && may_wait(peer, schedule);
    return !is_round_put_off_;
  };
  // A node with an empty store may start this repair round just before it starts its recovery,
  // which copies all its keys from other replicas. Cancel the round once the recovery runs, because
  // both would list all the peer's keys.
  if (!schedule.is_requested && node_.state.get().complete.empty()) {
    options.is_superseded = [this] { return recovery_.is_running(); };
  }
  run_round(node_, puller_, peer, std::move(options),
            [this, &schedule, began, stamp = node_.clock.next(),
             was_requested = schedule.is_requested](bool is_complete) {
              is_in_round_ = false;
              round_ = {};
              if (is_complete) {
                schedule.synced = stamp;
                schedule.synced_at = began;
                schedule.is_compared = true;
                schedule.retry.reset();
              } else if (unrepairable_.count() == 0 && !is_round_put_off_) {
                // Retry a failed repair round soon. A round that was postponed because too many
                // keys differed waits for the full repair interval instead, because merely finding
                // that out can take a megabyte of hashes.
                schedule.due = began;
                node_.wake_after(schedule.retry.on_failure(node_.environment.now()));
              }
              if (was_requested && schedule.due != began) {
                schedule.is_requested = false;
              }
              node_.wake_for_routine();
            });
}

/// Ends the pass that request_pass() has started, once no requested repair round remains. The pass
/// does not wait for peers that are down.
void AntiEntropy::finish_pass() {
  if (pass_size_ == 0) {
    return;
  }
  bool is_open = false;
  for (auto& [peer, schedule] : schedules_) {
    schedule.is_requested = schedule.is_requested && node_.peers.in_step(peer) != nullptr &&
                            std::ranges::count(node_.layout().partners(), peer) != 0;
    is_open = is_open || schedule.is_requested;
  }
  if (!is_open) {
    pass_size_ = 0;
    ++passes_;
  }
}

void AntiEntropy::advance_synced() {
  const NodeState& state = node_.state.get();
  // `synced` is the time up to which this node claims to have all writes, and the ring may purge
  // the tombstones before it. So it must not advance while this node may lack a tombstone. That is
  // so during a recovery, and while the node stores keys that it does not own (`outgoing`), which
  // get no deletions. It is also so while a local replica lags behind its log, because repair
  // rounds do not copy what a log has written.
  if (!node_.state.is_whole() || !state.outgoing.empty() || !logs_.are_up_to_date()) {
    return;
  }
  Stamp synced = node_.clock.next();
  for (const NodeId partner : node_.layout().partners()) {
    synced = std::min(synced, schedules_[partner].synced);
  }
  // `synced` is the time up to which this node has been repaired. Each change of it costs a write
  // to the store, so skip advances of less than half a repair interval.
  const base::Millis least = round_interval() / 2;
  if (synced.unix_ms() - state.synced.unix_ms() >= least.count() && synced > state.synced) {
    node_.state.edit().synced = synced;
    unrepairable_.on_synced(synced);
    node_.state.save([this, synced](bool is_saved) {
      saved_synced_ = is_saved ? synced : saved_synced_;
      if (pressure_.is_urgent() && !node_.status_schedule.is_sparse()) {
        node_.announce();
      }
    });
  }
}

Stamp AntiEntropy::saved_synced() const {
  return std::min(saved_synced_, node_.state.get().synced);
}

void AntiEntropy::advance_horizon() {
  const NodeState& state = node_.state.get();
  if (!state.has_adopted || !node_.state.is_whole()) {
    return;
  }
  // A large ring recomputes the horizon (the purge limit for tombstones) only once per repair
  // interval. Otherwise each status message would cause a pass over all members and a store write.
  const base::SteadyTime now = node_.environment.now();
  if (node_.status_schedule.is_sparse() && now < horizon_due_) {
    return;
  }
  horizon_due_ = now + round_interval();
  Stamp lowest = state.synced;
  Stamp lowest_saved = saved_synced();
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.in_step(id);
    if (status == nullptr || !status->state.has_adopted) {
      return;
    }
    lowest = std::min(lowest, status->state.synced);
    lowest_saved =
        std::min(lowest_saved, status->integrity ? status->integrity->saved_synced : Stamp{});
  }
  const Settings& settings = node_.settings;
  Stamp horizon = Stamp::at(lowest.unix_ms() - settings.horizon_lag.count());
  if (pressure_.is_urgent()) {
    // An urgent purge advances the horizon (the purge limit for tombstones) only as far as the
    // repair times (`synced`) that the members have saved in their stores. Otherwise a member that
    // crashed before its save would restart with a repair time below the horizon, and would have to
    // assume that it has missed deletions.
    horizon =
        std::max(horizon, Stamp::at(lowest_saved.unix_ms() - settings.urgent_horizon_lag.count()));
  }
  if (horizon > state.horizon) {
    // Tombstones older than the horizon are purged. A replica that had not yet received such a
    // tombstone would keep the deleted value, so the horizon must not pass the time up to which
    // every replica is in sync.
    KVF_CHECK(horizon <= state.synced);
    node_.state.edit().horizon = horizon;
  }
}

bool AntiEntropy::has_compared_datacenter() const {
  return compared_ring_hash_ == node_.layout().hash();
}

bool AntiEntropy::has_compared(NodeId peer) const {
  const auto schedule = schedules_.find(peer);
  return schedule != schedules_.end() && schedule->second.is_compared;
}

Progress AntiEntropy::progress() const {
  const std::uint64_t segments = node_.records.segment_count();
  const auto open = static_cast<std::uint64_t>(std::ranges::count_if(
      schedules_, [](const auto& entry) { return entry.second.is_requested; }));
  const std::uint64_t in_round = round_.total == 0 ? 0 : segments * round_.done / round_.total;
  const std::uint64_t total = pass_size_ * segments;
  return {
      .runs = passes_,
      .is_running = pass_size_ != 0,
      .done = std::min(total, ((pass_size_ - std::min(open, pass_size_)) * segments) + in_round),
      .total = total};
}

base::SteadyTime AntiEntropy::synced_at(NodeId peer) const {
  const auto schedule = schedules_.find(peer);
  return schedule == schedules_.end() ? started_at_
                                      : schedule->second.synced_at.value_or(started_at_);
}

}  // namespace kvferry::convergence
