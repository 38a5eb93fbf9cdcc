#include "ring/engine/ranges/replica/range_logs.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>

#include "ring/engine/ranges/founding/stored_replicas.h"
#include "ring/engine/ranges/ports.h"
#include "ring/engine/ranges/replica/log_report.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

namespace {

/// Deletes the hard state that the store keeps under the id `slot`. A replica that has just been
/// dropped may still be writing that hard state. The function therefore first acquires the SideLock
/// as Side::Keys, which excludes all logs, and so waits until their running writes have ended.
void remove_slot(NodeContext& node, std::uint64_t slot) {
  node.side_lock.enter(SideLock::Side::Keys, [&node, slot] {
    node.side_lock.enter(SideLock::Side::Logs, [&node, slot] {
      node.store.apply({.slot = slot},
                       [&node](LogApplied&& /*applied*/) { node.side_lock.leave(); });
    });
    node.side_lock.leave();
  });
}

bool is_newcomer(const NodeContext& node, const PlaceSet& places) {
  return node.members.list().has_joined_with(node.self(), node.state.get().incarnation) ||
         node.has_inherited(places);
}

/// Whether no ring position belongs to two of `holders`, which are replicas or promises.
bool have_distinct_places(const auto& holders) {
  PlaceSet taken;
  return std::ranges::none_of(holders, [&taken](const auto& holder) {
    const bool is_taken = taken.overlaps(holder.places);
    taken.add(holder.places);
    return is_taken;
  });
}

}  // namespace

RangeLogs::RangeLogs(NodeContext& node, LogDirectory& directory,
                     const Founder::Collaborators& for_founders,
                     const RangeReplica::Collaborators& for_replicas)
    : node_(node),
      directory_(directory),
      for_founders_(for_founders),
      for_replicas_(for_replicas) {}

const LogState& RangeLogs::state() const {
  return node_.state.get().log;
}

LogState& RangeLogs::edit() {
  ++edits_;
  node_.wake();
  return node_.state.edit().log;
}

RangeReplica* RangeLogs::find(const Stamp& ballot) const {
  const auto found = replicas_.find(ballot);
  return found != replicas_.end() && found->second->is_running() ? found->second.get() : nullptr;
}

void RangeLogs::on_store_opened(std::span<const StoredHardState> hard_states,
                                std::vector<StoredReplica> reloaded) {
  is_refilled_ = !node_.state.opening().has_records;
  load_hard_states(node_.state.edit().log, hard_states);
  remember_positions(node_.state.edit().log, std::move(reloaded), hard_states);
  for (const StoredHardState& stored : hard_states) {
    slots_.insert(stored.slot);
  }
  slots_.erase(kFlushStampsSlot);
  for (const StoredReplica& stored : state().replicas) {
    node_.clock.observe({.time = parse_hard_state(stored.hard_state).time});
  }
  node_.clock.observe(promise_at(state(), node_.state.get().owned));
}

bool RangeLogs::has_lost_entries(std::span<const StoredHardState> hard_states) {
  follow_changes();
  LogState found = state();
  load_hard_states(found, hard_states);
  const auto positions = std::exchange(stored_positions_, {});
  return std::ranges::any_of(found.replicas, [&](const StoredReplica& stored) {
    const auto before = positions.find(stored.slot);
    return before != positions.end() &&
           parse_hard_state(stored.hard_state).position < before->second;
  });
}

void RangeLogs::follow_changes() {
  const bool is_new_store = directory_.follow_store();
  if (is_new_store || !has_logs()) {
    for (const auto& [ballot, replica] : std::exchange(replicas_, {})) {
      replica->stop();
      if (node_.state.is_closed()) {
        stored_positions_[replica->slot()] = replica->stored_position();
      }
      if (replica->log().is_reading()) {
        abandoned_.push_back(replica);
      }
    }
    for (auto& [request, respond] : std::exchange(surveys_, {})) {
      respond(nullptr);
    }
  }
  if (std::exchange(followed_, layout()) != layout() || is_new_store || !has_logs()) {
    for (const auto& [shape, founder] : std::exchange(founders_, {})) {
      founder->cancel();
    }
    may_be_handed_over_ = true;
    for (const auto& [ballot, replica] : replicas_) {
      replica->log().set_closed(layout()->find(replica->config().shape) == nullptr);
    }
  }
  while (!has_logs() && !state().replicas.empty()) {
    drop_replicas(edit(), PlaceSet(state().replicas.front().places));
  }
}

void RangeLogs::step() {
  follow_changes();
  std::vector<RangeStatus> statuses;
  std::map<std::uint64_t, NodeId> rivals;
  const auto note_rival = [&rivals](const LogRange& range, NodeId rival) {
    if (rival != 0) {
      rivals[range.shape] = rival;
    }
  };
  if (has_logs() && node_.state.is_ready()) {
    resume_replicas();
    answer_surveys();
    start_replicas();
    for (const LogRange& range : layout()->ranges) {
      if (!range.range->is_own) {
        note_rival(range, find_rival_successor(range));
        continue;
      }
      const NodeId refused = join_announced(range);
      if (layout()->is_local && !founders_.contains(range.shape)) {
        founders_[range.shape] = std::make_shared<Founder>(
            node_, for_founders_, layout(), range, std::bind_front(&RangeLogs::join_founded, this));
      }
      statuses.push_back(compose_status(range));
      note_rival(range, refused != 0 ? refused : find_rival(range, statuses.back()));
    }
    save();
  }
  // Tell the peers whether this node's data can be stale but never uncommitted. That holds outside
  // the datacenter of the leaders, where only committed entries arrive. The exception is a
  // datacenter that led the logs until a forced failover: a replica there may hold writes that it
  // must roll back, until it has a position in the new log.
  const bool was_abandoned = directory_.ordering().abandons(node_.roster.own().entry.datacenter);
  directory_.set_only_behind(!layout()->is_local &&
                             std::ranges::all_of(replicas_, [was_abandoned](const auto& one) {
                               const log::HardState& hard_state = one.second->log().hard_state();
                               return hard_state.data_state <= log::DataState::Copying &&
                                      !(was_abandoned && hard_state.position == log::Position{});
                             }));
  if (statuses != directory_.own_statuses()) {
    directory_.set_own_statuses(std::move(statuses));
    node_.announce();
  }
  set_rivals(std::move(rivals));
  tick();
}

void RangeLogs::tick() {
  follow_changes();
  const std::size_t kept_bytes_max = directory_.tuning().kept_bytes_max;
  for (const auto& [ballot, replica] : replicas_) {
    replica->log().set_kept_bytes_max(kept_bytes_max);
    if (directory_.guards_commits(replica->config())) {
      replica->log().guard_commits();
    }
    replica->log().set_keeps_history(may_be_handed_over_);
    replica->review();
  }
  for (const auto& [shape, founder] : founders_) {
    founder->step();
  }
  check_catching_up();
}

bool RangeLogs::can_catch_up() const {
  const auto is_behind = [this](const LogRange& range) {
    if (!range.range->is_own) {
      return false;
    }
    const RangeStatus* const status = directory_.status_of(node_.self(), range);
    const RangeReplica* const replica = status == nullptr ? nullptr : find(status->config.ballot);
    if (replica != nullptr && replica->log().is_up_to_date()) {
      return false;
    }
    // Without a majority of its voters the range gets no leader, so waiting to catch up would not
    // help.
    return directory_.has_majority(range.voters) || node_.peers.is_settling();
  };
  const bool is_waiting_futile = !has_logs() || node_.state.is_full() || !obstacle().empty();
  return !is_waiting_futile && std::ranges::any_of(layout()->ranges, is_behind);
}

void RangeLogs::check_catching_up() {
  if (node_.state.get().complete != node_.state.get().owned) {
    is_catching_up_ = true;
    return;
  }
  if (is_catching_up_ && node_.state.is_ready() && !can_catch_up()) {
    is_catching_up_ = false;
    node_.announce();
  }
}

void RangeLogs::pump() {
  for (const auto& [ballot, replica] : replicas_) {
    replica->step();
  }
}

bool RangeLogs::deliver(const Stamp& ballot, NodeId from, log::Message& message) {
  RangeReplica* const replica = find(ballot);
  if (replica != nullptr) {
    replica->on_message(from, std::move(message));
  }
  return replica != nullptr;
}

void RangeLogs::on_fetched(const Stamp& ballot) const {
  if (RangeReplica* const replica = find(ballot)) {
    replica->log().on_fetched();
    replica->touch();
  }
}

void RangeLogs::on_node_down(NodeId id) {
  for (const auto& [ballot, replica] : replicas_) {
    replica->log().on_node_down(id, node_.environment.now());
  }
}

void RangeLogs::on_unordered_write(std::string_view key) {
  for (const auto& [ballot, replica] : replicas_) {
    replica->on_unordered_write(key);
  }
}

bool RangeLogs::end_replicas(const PlaceSet& places, const Stamp& ballot) {
  bool have_ended = true;
  for (std::size_t i = 0; i < state().replicas.size(); ++i) {
    const StoredReplica& stored = state().replicas[i];
    if (stored.slot == 0 || stored.config.ballot >= ballot || !stored.places.overlaps(places)) {
      continue;
    }
    const auto replica = replicas_.find(stored.config.ballot);
    if (replica != replicas_.end()) {
      replica->second->stop();
      if (replica->second->log().is_storing()) {
        have_ended = false;
        continue;
      }
      edit().replicas[i].hard_state = encode(replica->second->log().hard_state());
      replicas_.erase(replica);
    }
    edit().replicas[i].slot = 0;
  }
  return have_ended;
}

/// Stops all replicas while the node has withdrawn from serving because it distrusts its own store.
/// Otherwise, restarts each stopped replica, unless its range's keys or owners have changed, or
/// this node has promised to leave the replica's log for a later one.
void RangeLogs::resume_replicas() {
  for (const auto& [ballot, replica] : replicas_) {
    if (node_.state.is_withdrawn()) {
      replica->stop();
    } else if (!replica->is_running() && !replica->log().is_storing() &&
               layout()->find(replica->config().shape) != nullptr &&
               promise_at(state(), replica->places()) <= ballot) {
      replica->resume();
    }
  }
}

void RangeLogs::join(const LogRange& range, const LogConfig& config, const log::History& history,
                     log::PendingFlush flush) {
  const PlaceSet& places = range.range->places;
  if (may_join(state(), config, places) && end_replicas(places, config.ballot)) {
    node_.clock.observe(config.ballot);
    // The replicas that the new one replaces have stopped.
    KVF_AUDIT(std::ranges::none_of(replicas_, [&](const auto& one) {
      return one.second->is_running() && one.second->places().overlaps(places);
    }));
    is_refilled_ = false;
    join_log(edit(), node_.self(),
             {.config = config, .places = places, .slot = node_.environment.random() | 1U},
             directory_.guards_commits(config) ? std::optional(history) : std::nullopt,
             is_newcomer(node_, places),
             node_.settings.has(Safeguard::InheritFlush) ? flush : log::PendingFlush());
  }
}

void RangeLogs::join_founded(const LogRange& range, const LogConfig& config,
                             const log::History& history, log::PendingFlush flush) {
  if (may_join(state(), config, range.range->places)) {
    ++node_.counters.logs_founded;
    founded_.insert(config.ballot);
    join(range, config, history, flush);
  }
}

void RangeLogs::save() {
  if (saved_edits_ != edits_ && !std::exchange(is_saving_, true)) {
    KVF_AUDIT(have_distinct_places(state().replicas));
    KVF_AUDIT(have_distinct_places(state().promises));
    node_.state.save([this, edits = edits_](bool is_saved) {
      is_saving_ = false;
      if (is_saved) {
        saved_edits_ = edits;
        node_.wake();
      }
    });
  }
  std::erase_if(abandoned_, [](const auto& replica) { return replica.expired(); });
  std::erase_if(slots_, [this](std::uint64_t slot) {
    const bool is_unused = saved_edits_ == edits_ && edits_ != 0 && abandoned_.empty() &&
                           std::ranges::count(state().replicas, slot, &StoredReplica::slot) == 0;
    if (is_unused) {
      remove_slot(node_, slot);
    }
    return is_unused;
  });
}

void RangeLogs::start_replicas() {
  for (const StoredReplica& stored : state().replicas) {
    const Stamp& ballot = stored.config.ballot;
    if (saved_edits_ != edits_ || stored.slot == 0 || replicas_.contains(ballot)) {
      continue;
    }
    const LogRange* const range = layout()->find(stored.config.shape);
    const bool starts = range != nullptr && promise_at(state(), stored.places) <= ballot;
    KVF_AUDIT(!starts || range->group.find(node_.self()).has_value());
    if (starts) {
      slots_.insert(stored.slot);
      const auto replica = replicas_[ballot] =
          std::make_shared<RangeReplica>(node_, for_replicas_, stored, *range, directory_.tuning(),
                                         std::bind_front(&RangeLogs::on_fetched, this, ballot));
      if (founded_.erase(ballot) != 0) {
        replica->log().campaign_now();
      }
    }
  }
}

void RangeLogs::serve(Survey request, Respond<SurveyReply> respond) {
  follow_changes();
  const bool is_trial = request.ballot.is_zero();
  const bool has_store = node_.state.is_ready() && !node_.state.is_withdrawn();
  if (!has_logs() || !has_store || (!is_trial && request.ring_hash != layout()->hash)) {
    respond(nullptr);
  } else if (is_trial || request.ballot <= promise_at(state(), request.places)) {
    SurveyReply reply = describe(request);
    respond(&reply);
  } else {
    node_.clock.observe(request.ballot);
    raise_promise(edit(), request.places, request.ballot);
    surveys_.emplace_back(std::move(request), std::move(respond));
    answer_surveys();
  }
}

void RangeLogs::answer_surveys() {
  for (auto& survey : std::exchange(surveys_, {})) {
    if (node_.settings.has(Safeguard::Promise) &&
        !end_replicas(survey.first.places, survey.first.ballot)) {
      surveys_.push_back(std::move(survey));
      continue;
    }
    node_.state.save([this, saved = std::move(survey)](bool is_saved) mutable {
      SurveyReply reply = describe(saved.first);
      saved.second(is_saved ? &reply : nullptr);
    });
  }
}

log::HardState RangeLogs::hard_state_of(const StoredReplica& stored) const {
  const auto replica = replicas_.find(stored.config.ballot);
  const bool is_live = replica != replicas_.end() && directory_.has_followed_store();
  return is_live ? replica->second->log().hard_state() : parse_hard_state(stored.hard_state);
}

std::vector<StoredReplica> RangeLogs::replicas_at(const PlaceSet& places) const {
  std::vector<StoredReplica> found;
  for (const StoredReplica& stored : state().replicas) {
    if (stored.places.overlaps(places)) {
      found.emplace_back(stored).hard_state = encode(hard_state_of(stored));
    }
  }
  return found;
}

SurveyReply RangeLogs::describe(const Survey& request) const {
  SurveyReply reply{.clock = node_.clock.next(),
                    .promise = promise_at(state(), request.places),
                    .is_complete = node_.state.get().complete.contains(request.places),
                    .is_busy = request.ring_hash != layout()->hash,
                    .replicas = replicas_at(request.places),
                    .is_refilled = is_refilled_,
                    .is_unfit_source = node_.state.is_unfit_source(),
                    .is_newcomer = is_newcomer(node_, request.places)};
  for (const StoredReplica& stored : reply.replicas) {
    reply.is_complete = reply.is_complete && !is_remembered(stored);
    const RangeReplica* const replica = find(stored.config.ballot);
    reply.is_leader = reply.is_leader || (replica != nullptr && replica->log().is_leader());
    reply.is_busy = reply.is_busy || (replica != nullptr && replica->log().is_busy());
  }
  return reply;
}

void RangeLogs::force() {
  for (const auto& [shape, founder] : founders_) {
    founder->force();
  }
}

bool RangeLogs::release(const PlaceSet& places) {
  const bool have_ended = end_replicas(places, {.time = std::numeric_limits<std::uint64_t>::max()});
  if (have_ended && !state().replicas.empty()) {
    drop_replicas(edit(), places);
  }
  return have_ended;
}

bool RangeLogs::may_install_logged(std::string_view key, RepairCause cause, bool is_recovery) {
  if (!has_logs() || !node_.settings.has(Safeguard::LoggedOnlyFromLeader)) {
    return true;
  }
  const bool is_for_request = cause == RepairCause::Write || cause == RepairCause::Read;
  if (!is_for_request && !is_recovery) {
    return false;
  }
  const std::uint64_t shape = layout()->ranges[node_.layout().range_of(key).index].shape;
  const auto founder = founders_.find(shape);
  if (rivals_.contains(shape) || (founder != founders_.end() && founder->second->is_founding())) {
    return false;
  }
  const std::uint64_t place = node_.layout().place_of(key);
  const auto stored = std::ranges::find_if(
      state().replicas, [&](const StoredReplica& one) { return one.places.contains(place); });
  if (stored == state().replicas.end()) {
    return true;
  }
  // The store has restarted from its files, and its data still matches the log position that it had
  // saved. That position may be ahead of all other replicas, so a background recovery must not
  // overwrite the key with a peer's version. A client request that needs the peer's version cannot
  // wait until the range has a new log, so it may install that version. The data then no longer
  // counts as matching the saved position.
  if (is_remembered(*stored)) {
    if (is_for_request) {
      mark_inexact(edit(), PlaceSet(stored->places));
    }
    return is_for_request;
  }
  RangeReplica* const replica = find(stored->config.ballot);
  if (replica == nullptr) {
    return hard_state_of(*stored).data_state != log::DataState::Current;
  }
  // A client request that bypasses the log needs a version of the key that a peer got from a log
  // entry. This replica will not receive that entry, because the range has no leader and no
  // majority. Mark the replica's data as matching no log position, which allows the request's next
  // attempt to copy the version from the peer.
  if (!is_recovery && replica->log().leader_status().leader == 0 &&
      !replica->takes_logged_versions() && !directory_.has_majority(stored->config.voters)) {
    replica->log().start_copying();
    replica->touch();
  }
  return replica->takes_logged_versions();
}

RangeStatus RangeLogs::compose_status(const LogRange& range) const {
  const auto founder = founders_.find(range.shape);
  RangeStatus status{.config = {.shape = range.shape},
                     .promise = promise_at(state(), range.range->places),
                     .is_founding = founder != founders_.end() && founder->second->is_founding()};
  PlaceSet current;
  for (const StoredReplica& stored : state().replicas) {
    if (!stored.places.overlaps(range.range->places)) {
      continue;
    }
    if (hard_state_of(stored).data_state == log::DataState::Current) {
      current.add(stored.places);
    }
    const RangeReplica* const replica = find(stored.config.ballot);
    status.is_founding =
        status.is_founding || (founded_.contains(stored.config.ballot) && is_saving_);
    if (replica != nullptr && stored.config.shape == range.shape) {
      status.config = stored.config;
      status.leader = replica->log().leader_status().leader;
      status.term = replica->log().hard_state().term;
    }
  }
  status.is_current = current.contains(range.range->places);
  return status;
}

std::vector<RangeStatus> RangeLogs::statuses() const {
  std::vector<RangeStatus> statuses =
      directory_.has_followed_store() ? directory_.own_statuses() : std::vector<RangeStatus>();
  for (RangeStatus& status : statuses) {
    if (const RangeReplica* const replica = find(status.config.ballot)) {
      status.lags = replica->log().lags();
    }
  }
  return statuses;
}

bool RangeLogs::are_all(bool (log::Replica::*test)() const) const {
  return std::ranges::all_of(directory_.own_statuses(), [&](const RangeStatus& status) {
    const RangeReplica* const replica = find(status.config.ballot);
    return replica != nullptr && (replica->log().*test)();
  });
}

base::Millis RangeLogs::site_lag_of(NodeId id) const {
  const std::vector<SiteReport> sites = report_sites(node_, directory_, *this);
  const auto site =
      std::ranges::find(sites, node_.roster.find(id)->entry.datacenter, &SiteReport::name);
  return std::chrono::round<base::Millis>(
      std::chrono::duration<double>(site == sites.end() ? 0 : site->lag_seconds));
}

bool RangeLogs::leads(const LeaderTerm& term) const {
  const RangeReplica* const replica = find(term.ballot);
  return replica != nullptr && replica->log().is_leader() &&
         replica->log().hard_state().term == term.term;
}

bool RangeLogs::on_fetch(const LeaderTerm& term, NodeId follower, OpenFetch fetch) {
  return leads(term) && find(term.ballot)->log().on_fetch(follower, std::move(fetch));
}

bool RangeLogs::will_apply(std::string_view key, const Version& version) const {
  const std::uint64_t place = node_.layout().place_of(key);
  return std::ranges::any_of(replicas_, [&](const auto& one) {
    return one.second->places().contains(place) && one.second->will_apply(version);
  });
}

bool RangeLogs::has_follower_that(bool (log::Follower::*holds)() const) const {
  return std::ranges::any_of(replicas_, [holds](const auto& one) {
    const log::Follower* const follower = one.second->log().follower();
    return follower != nullptr && (follower->*holds)();
  });
}

bool RangeLogs::is_followed_by(NodeId owner, const Range& range) const {
  if (!has_logs()) {
    return true;
  }
  const LogRange& logged = layout()->ranges[range.index];
  const RangeStatus* const status = directory_.status_of(owner, logged);
  return status != nullptr && status->is_current && status->leader != 0 &&
         !rivals_.contains(logged.shape);
}

LocalLogs::Role RangeLogs::role_of(NodeId owner, const Range& range) const {
  if (!has_logs()) {
    return Role::Current;
  }
  const RangeStatus* const status = directory_.status_of(owner, layout()->ranges[range.index]);
  if (status == nullptr || !status->is_current) {
    return Role::Behind;
  }
  return status->leader == owner ? Role::Leader : Role::Current;
}

bool RangeLogs::can_transfer_leadership() const {
  return std::ranges::any_of(replicas_, [this](const auto& one) {
    const RangeReplica& replica = *one.second;
    return replica.is_running() && replica.log().is_leader() &&
           std::ranges::any_of(replica.config().voters, [this](NodeId voter) {
             const NodeStatus* const status = node_.peers.status(voter);
             return status != nullptr && !status->is_stopping;
           });
  });
}

std::string RangeLogs::obstacle() const {
  for (const auto& [shape, founder] : founders_) {
    if (!founder->obstacle().empty()) {
      return founder->obstacle();
    }
  }
  return {};
}

}  // namespace kvferry::convergence
