#include "ring/engine/state/local_state.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/state/node_runtime.h"
#include "ring/engine/state/placement.h"
#include "ring/engine/state/ports.h"
#include "ring/log/entry.h"
#include "ring/members/members.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

constexpr std::string_view kUnclaimedKeysText =
    "it has keys that this ring has not written, which the node would delete; stop the node, give "
    "it an empty store or delete those keys yourself, and start it again";

/// Whether a server that has restarted still has every write. That holds if the server ran an fsync
/// for each write, and has loaded its files again.
bool has_kept_all_writes(const NodeState& stored, const StoreOpening& opening) {
  return stored.syncs_writes && opening.syncs_writes && opening.has_reloaded;
}

/// Returns the placeholder that replaces a node's state in its replicated logs when a FLUSHALL
/// empties its store. `places` are the ring positions for which the node had all keys. The
/// placeholder shows that the store is empty because of the FLUSHALL, and has not lost data or a
/// vote. New logs start after a FLUSHALL, and the node can thus count toward the majority that
/// starts them, even if another member fails just then.
StoredReplica make_witness(const Stamp& epoch, const PlaceSet& places) {
  return {.config = {.ballot = epoch, .is_merged = true},
          .places = places,
          .hard_state = encode(log::HardState{.data_state = log::DataState::Copying})};
}

void report_unusable_state(const NodeRuntime& node, bool is_of_another_node) {
  node.log(base::LogLevel::Warning, is_of_another_node
                                        ? "the store was used by another node"
                                        : "the node's state in the store is damaged");
}

}  // namespace

LocalState::LocalState(NodeRuntime& node, members::Members& members, LocalStateHost& host)
    : node_(node),
      members_(members),
      host_(host),
      state_{.owner = state_owner_of(node.self(), node.layout().ring().options())} {}

namespace {

std::vector<StoredReplica> reloaded_replicas(const base::Result<NodeState>& stored, bool is_own,
                                             const StoreOpening& opening) {
  const bool is_reloaded = is_own && !opening.is_intact && opening.has_reloaded && !stored->is_solo;
  return is_reloaded ? stored->log.replicas : std::vector<StoredReplica>();
}

/// `opening` is what the store has reported about itself when it opened. This corrects `is_intact`
/// and `has_reloaded` in that report with what the node knows. Returns whether the store has lost
/// log entries that this node had acknowledged as stored.
bool review_opening(const NodeState& stored, LocalStateHost& host, members::Members& members,
                    StoreOpening& opening) {
  const bool claims_all_writes = opening.is_intact || has_kept_all_writes(stored, opening);
  // The store may claim to have all writes, and yet lack log entries that this node has
  // acknowledged, as after a restart from older files. Its data is then that of an earlier log
  // position.
  const bool has_lost_entries = claims_all_writes && host.has_lost_entries(opening.hard_states);
  // If a Redis server has restarted with the keys' version records but without any key, a client
  // may have bypassed the ring and flushed it. Such a store counts as intact only if the node can
  // record in its NodeState that it distrusts the store, which needs storage format 4.
  const bool can_doubt = stored.trace || !opening.has_only_records;
  // Also check that the store has the last state that this process saved, because another volume
  // may have replaced the store while this process ran.
  opening.is_intact =
      claims_all_writes && !has_lost_entries && can_doubt && members.marks().is_latest(stored);
  // `has_reloaded` means that the store's keys are exactly those of the log position that it has
  // saved, although that position may be old. That is not certain for a server that has version
  // records but no keys, because a client may have bypassed the ring and flushed the server.
  opening.has_reloaded = (opening.has_reloaded || has_lost_entries) && !opening.has_only_records;
  return has_lost_entries;
}

/// A store without version records has no keys that it could still hand over.
PlaceSet outgoing_after_loss(const NodeState& state, const StoreOpening& opening) {
  return opening.has_records ? state.outgoing : PlaceSet();
}

/// Returns the text for the warning that the store has lost data. The text is empty for a new
/// store, and also if the node already distrusts its store and has logged why.
std::string_view cause_of_loss(bool was_known, const Doubt& doubt) {
  return was_known && !doubt.exists() ? "the store has restarted, was flushed or was replaced" : "";
}

}  // namespace

void LocalState::on_store_opened(StoreOpening opening) {
  const base::Result<NodeState> stored = parse_node_state(opening.state);
  if (!stored && stored.error().code() == base::ErrorCode::Unsupported) {
    on_store_closed(stored.error().text());
    return;
  }
  const bool is_own = stored && stored->owner == state_.owner;
  const bool had_id = members_.list().version.ring_id != 0;
  const bool has_lost_entries = is_own && review_opening(*stored, host_, members_, opening);
  const bool is_intact = is_own && opening.is_intact;
  if (!members_.on_store_opened(stored ? &*stored : nullptr, is_own, is_intact,
                                opening.has_records)) {
    on_store_closed("it belongs to another ring");
    return;
  }
  if (stored && !is_own && refuse_other_placement(*stored, opening)) {
    return;
  }
  if (had_id && refuse_unclaimed_keys(opening)) {
    return;
  }
  if (is_own && !had_id && members_.list().exists()) {
    // Discard any flush that the node learned of before it knew its ring's id, because that flush
    // may come from another ring.
    epoch_ = stored->epoch;
  }
  is_borrowed_ = stored && !is_own;
  const bool was_known = is_own || has_loaded_;
  if (!is_own && !opening.state.empty()) {
    report_unusable_state(node_, is_borrowed_);
  }
  opening_ = std::move(opening);
  closed_reason_.clear();
  ++generation_;
  if (is_own && !(is_intact && has_loaded_)) {
    load(*stored);
  } else if (is_own) {
    // Take the stamp of the last applied flush (the epoch) from the store. The store may have
    // closed while it was being emptied, so only its saved state shows whether that succeeded.
    state_.epoch = stored->epoch;
  } else {
    state_.epoch = epoch_;
    state_.horizon = epoch_;
    state_.synced = {};
    state_.outgoing = outgoing_after_loss(state_, opening_);
  }
  has_loaded_ = true;
  if (!is_intact) {
    node_.counters.store_resets += static_cast<std::uint64_t>(was_known);
    lose_data(cause_of_loss(was_known, doubt()));
    follow_loss(has_lost_entries);
  } else if (opening_.has_only_records) {
    doubt_empty_store();
  }
  state_.syncs_writes = opening_.syncs_writes;
  host_.on_store_opened(opening_.hard_states, reloaded_replicas(stored, is_own, opening_));
  if (state_.epoch == epoch_) {
    become_ready();
  } else {
    wipe();
  }
}

/// If the keys were distributed over the ring with another hash, hash tag or distribution than is
/// now configured, most of them are on the wrong node, where no request finds them. This closes the
/// store in that case. The node writes nothing to a closed store, so the keys stay intact, and
/// correcting the configuration file undoes the problem.
bool LocalState::refuse_other_placement(const NodeState& stored, const StoreOpening& opening) {
  const std::string setting =
      opening.has_records
          ? find_changed_placement(stored, node_.self(), node_.layout().ring().options())
          : "";
  if (!setting.empty()) {
    on_store_closed("its keys were placed with " + setting +
                    ", unlike in this node's file; correct the file, or to change the setting, "
                    "restore a backup of the ring into empty stores");
  }
  return !setting.empty();
}

/// A node that recovers from a running ring deletes the keys that the ring does not know. This
/// closes a store whose keys may belong to another application instead.
///
/// A cache keeps no NodeState, so the store of a member that has merely restarted looks the same.
/// A cache is therefore refused only if this process is new to the ring.
bool LocalState::refuse_unclaimed_keys(const StoreOpening& opening) {
  const MemberList& list = members_.list();
  const ListedMember* const listed = list.find(node_.self());
  // The list has the time of a replacement, or else the incarnation with which the node was added.
  const bool was_just_added =
      listed != nullptr && state_.phase < Phase::Switched &&
      (listed->former_addresses.empty() ? listed->incarnation == state_.incarnation
                                        : listed->incarnation >= state_.incarnation);
  const bool is_newcomer = was_just_added || (listed == nullptr && list.exists());
  if (opening.has_unclaimed_keys && (is_newcomer || !opening.is_volatile)) {
    on_store_closed(kUnclaimedKeysText);
    return true;
  }
  return false;
}

void LocalState::review_unclaimed_keys() {
  // The nodes that found a ring switch to versions before they draw its id, and adopt their keys.
  // A node that has served alone is a founder only if the list was made with it.
  const ListedMember* const listed = members_.list().find(node_.self());
  if (state_.phase >= Phase::Switched &&
      (!state_.is_solo || (listed != nullptr && listed->incarnation == state_.incarnation))) {
    opening_.has_unclaimed_keys = false;
  }
  if (!is_closed()) {
    refuse_unclaimed_keys(opening_);
  }
}

/// Runs when the store has opened, and may have lost data. In three cases, the node begins at once
/// to replace all its keys with those of other replicas (Doubt::Stage::Refilling): the store has
/// lost log entries, a client has bypassed the ring and written to the store, or a store that the
/// node already distrusted is now empty.
void LocalState::follow_loss(bool has_lost_entries) {
  Doubt& own = edit().doubts.own;
  if (own.awaits_refill()) {
    if (opening_.has_records || figures_.is_damaged) {
      return;
    }
  } else if (has_lost_entries || opening_.was_bypassed) {
    raise_doubt(has_lost_entries ? DoubtReason::LostEntries : DoubtReason::Bypass);
  } else {
    return;
  }
  own.stage = Doubt::Stage::Refilling;
  ++node_.counters.refills.at(static_cast<std::size_t>(own.reason));
}

/// Makes the node distrust a store that has restarted with version records but no keys. The
/// versions and the log position are right, so the replica can still vote and acknowledge log
/// entries. But a client may have bypassed the ring and flushed the store. As a leader, or as the
/// source for another replica, this node would then report existing keys as missing.
void LocalState::doubt_empty_store() {
  const bool has_other_reason = doubt().exists() && !is_only_empty_;
  raise_doubt(DoubtReason::Bypass);
  is_only_empty_ = !has_other_reason;
}

void LocalState::raise_doubt(DoubtReason reason) {
  is_only_empty_ = false;
  Doubt& own = edit().doubts.own;
  own = {.stage = Doubt::Stage::Withdrawn,
         .reason = own.awaits_refill() ? std::max(own.reason, reason) : reason};
  doubted_at_ = node_.environment.now();
  doubt_stamp_ = node_.clock.next();
  node_.log(base::LogLevel::Warning, "the node doubts its replica; see `kvferry ring status`",
            {{"reason", kDoubtReasonNames.at(static_cast<std::size_t>(reason))}});
  node_.announce();
}

void LocalState::note_failed_copy() {
  if (doubt().awaits_refill() && !std::exchange(has_failed_copy_, true)) {
    raise_doubt(DoubtReason::Damage);
  }
}

void LocalState::set_withdrawn(bool is_withdrawn) {
  KVF_CHECK(doubt().awaits_refill());
  if (is_withdrawn != this->is_withdrawn()) {
    edit().doubts.own.stage = is_withdrawn ? Doubt::Stage::Withdrawn : Doubt::Stage::Needed;
    node_.announce();
  }
}

void LocalState::end_doubt(std::string_view cause) {
  KVF_AUDIT(doubt().exists());
  edit().doubts.own = {};
  has_failed_copy_ = false;
  is_only_empty_ = false;
  node_.log(base::LogLevel::Notice, "the node trusts its replica again", {{"reason", cause}});
  node_.announce();
}

/// Replaces the NodeState in memory by the one that the store has saved. The store's keys are as
/// old as that saved state. The node therefore also goes back to the saved time of the last
/// FLUSHALL (`epoch`), and the saved time up to which tombstones were purged (`horizon`).
void LocalState::load(const NodeState& stored) {
  const Phase phase = state_.phase;
  // LogPhase says how far the node has switched from per-key Paxos to replicated logs. If this
  // process already serves the ring with versioned writes (Phase::Enforced), the value in memory
  // wins over the stored one. The stored value can then be further ahead only if another process
  // has used the store while this process had it closed.
  const bool knows_ring = has_loaded_ && phase == Phase::Enforced;
  const LogPhase log_phase =
      knows_ring ? state_.log.phase : std::max(state_.log.phase, stored.log.phase);
  const Doubt doubt = state_.doubts.own;
  state_ = stored;
  // Keep this process's suspicion that the store has wrong data, because the store may have closed
  // before the suspicion was saved.
  state_.doubts.own = doubt.awaits_refill() ? doubt : stored.doubts.own;
  // The classes Roster and Members keep their own copies of the following fields. Clear the fields
  // in `state_`, because `state_` is copied for each outgoing Status message.
  state_.roster.clear();
  state_.members = {};
  if (state_.trace) {
    state_.trace.emplace();
  }
  state_.log.phase = log_phase;
  state_.phase = phase;
  for (const Stamp& stamp : {stored.incarnation, stored.epoch, stored.synced, stored.ceiling}) {
    node_.clock.observe(stamp);
  }
  if (node_.settings.has(Safeguard::Floor)) {
    raise_floor(stored.ceiling);
  }
  // `epoch_` is the timestamp of the last FLUSHALL. If the store may have lost data, use the stored
  // value, even if this process remembers a later FLUSHALL. An operator may have restored an older
  // backup on all stores at once, and the node would otherwise apply that FLUSHALL again and erase
  // the backup.
  epoch_ = opening_.is_intact ? std::max(epoch_, stored.epoch) : stored.epoch;
  knows_store_epoch_ = true;
  was_told_to_flush_ = false;
  host_.on_state_loaded(stored);
}

void LocalState::become_ready() {
  // A store from before the last flush would bring the flushed keys back.
  KVF_CHECK(state_.epoch == epoch_);
  stage_ = Stage::Ready;
  saved_ceiling_ = {};
  if (doubt().exists()) {
    // The node distrusts its store. has_come_to_distrust() needs a timestamp for when the distrust
    // began, and the saved NodeState records none, so take one now.
    doubt_stamp_ = node_.clock.next();
  }
  follow_layout(node_.layout(), {});
  host_.on_store_ready();
  node_.announce();
  if (is_ready()) {
    finish(flush_waiters_, true);
  }
}

void LocalState::on_store_closed(std::string_view reason) {
  if (reason != closed_reason_) {
    node_.log(base::LogLevel::Warning, "the node cannot use its store", {{"error", reason}});
  }
  closed_reason_ = reason;
  cold_epoch_ = {};
  if (std::exchange(stage_, Stage::Closed) != Stage::Closed) {
    ++generation_;
    node_.announce();
  }
  finish(save_waiters_, false);
  finish(flush_waiters_, false);
}

void LocalState::on_store_measured(const ReplicaStoreStats& figures) {
  const bool is_changed = figures.write_refusal.empty() != figures_.write_refusal.empty();
  const bool was_damaged = figures_.is_damaged;
  figures_ = figures;
  const bool doubts_for_damage = doubt().awaits_refill() && doubt().reason == DoubtReason::Damage;
  if (figures.is_damaged && !was_damaged) {
    raise_doubt(DoubtReason::Damage);
  } else if (!figures.is_damaged && was_damaged && doubts_for_damage && is_ready()) {
    end_doubt("all its data is readable again");
  }
  if (!is_changed) {
    return;
  }
  node_.announce();
  if (!figures.write_refusal.empty() && refusal_throttle_.allows(node_.environment.now())) {
    node_.log(base::LogLevel::Warning, "the store refuses writes",
              {{"reason", figures.write_refusal}});
  }
}

bool LocalState::is_full() const {
  return node_.environment.now() < full_until_ || !figures_.write_refusal.empty();
}

std::optional<std::uint64_t> LocalState::room_bytes() const {
  if (opening_.evicts || opening_.is_volatile || figures_.limit_bytes == 0) {
    return std::nullopt;
  }
  return is_full() ? 0 : figures_.limit_bytes - std::min(figures_.limit_bytes, figures_.bytes);
}

void LocalState::note_full() {
  if (!is_full()) {
    node_.announce();
  }
  full_until_ = node_.environment.now() + kFullTime;
}

void LocalState::finish(std::vector<Done>& waiters, bool is_done) {
  for (Done& done : std::exchange(waiters, {})) {
    done(is_done);
  }
}

NodeState& LocalState::edit() {
  is_dirty_ = true;
  node_.environment.after(base::Millis(0), [this] { write_state(); });
  return state_;
}

void LocalState::save(Done done) {
  if (!is_ready()) {
    done(false);
    return;
  }
  save_waiters_.push_back(std::move(done));
  is_dirty_ = true;
  write_state();
}

NodeState LocalState::stored_form() const {
  NodeState stored = state_;
  stored.roster = node_.roster.entries();
  stored.members = members_.state();
  if (stored.trace) {
    stored.trace = members_.marks().next_trace();
  }
  return stored;
}

void LocalState::write_state() {
  // The store may hold a NodeState that another node has saved. Do not overwrite that state until
  // this node has confirmed that it is a member of the ring, and versions its writes.
  is_borrowed_ =
      is_borrowed_ && (state_.phase < Phase::Switched || members_.role() != members::Role::Member);
  // A saved state would claim the store's keys for the ring, also for the node's next process.
  const bool may_claim = !opening_.has_unclaimed_keys || state_.phase != Phase::Starting;
  if (!is_dirty_ || is_saving_ || !is_ready() || is_borrowed_ || !may_claim) {
    return;
  }
  is_dirty_ = false;
  is_saving_ = true;
  state_.ceiling = std::max(state_.ceiling, promised_);
  const NodeState stored = stored_form();
  // The node votes only on keys that it owns, and hands over only keys that it does not own.
  KVF_AUDIT(stored.owned.contains(stored.complete));
  KVF_AUDIT(!stored.owned.overlaps(stored.outgoing));
  // The next process would take a state that it cannot parse for a loss of data.
  KVF_AUDIT(parse_node_state(serialize(stored)).has_value());
  const Mark mark = stored.trace ? Mark{stored.incarnation, stored.trace->own.back()} : Mark();
  node_.store.save(serialize(stored),
                   [this, mark, ceiling = state_.ceiling, generation = generation_,
                    began = node_.environment.now(),
                    waiters = std::exchange(save_waiters_, {})](StoreOutcome outcome) mutable {
                     KVF_CHECK(is_saving_);
                     is_saving_ = false;
                     node_.timeouts.note_save(began, node_.environment.now(), true);
                     const bool is_saved = outcome == StoreOutcome::Done && is_current(generation);
                     saved_ceiling_ = is_saved ? ceiling : saved_ceiling_;
                     if (is_saved) {
                       on_marked(mark);
                     }
                     finish(waiters, is_saved);
                     write_state();
                   });
}

/// Records that the store has saved the timestamp `mark`, which the node then announces to its
/// peers. If the store later lacks an announced timestamp, the peers know that it was restored from
/// an older snapshot. A process announces its first such timestamp at once, and later ones with the
/// next periodic status message.
void LocalState::on_marked(const Mark& mark) {
  const bool is_first = members_.marks().saved().stamp.origin != mark.stamp.origin;
  members_.marks().on_saved(mark);
  if (is_first) {
    node_.announce();
  }
}

/// Takes a new incarnation, a stamp that identifies the store's data. That voids this replica's
/// earlier votes, whose writes the store may have lost.
void LocalState::lose_data(std::string_view reason) {
  if (!reason.empty()) {
    node_.log(base::LogLevel::Warning,
              "the replica may have lost data, and does not vote until it has recovered",
              {{"reason", reason}});
  }
  ++generation_;
  NodeState& state = edit();
  const Stamp earlier = std::exchange(state.incarnation, node_.clock.next());
  KVF_AUDIT(state.incarnation > earlier);
  state.complete = {};
  intact_outgoing_ = {};
  state.log = {.phase = state.is_solo ? LogPhase::Off : state.log.phase};
  // Keep `synced`, the time of the last complete anti-entropy comparison. If all replicas were
  // restored from snapshots, so that none is known to have all keys, `synced` shows how old each
  // snapshot is.
  state.synced = state.is_solo ? Stamp{} : state.synced;
  state.has_adopted = false;
  state.is_solo = false;
  host_.on_new_incarnation({node_.self(), state.incarnation, opening_.is_volatile});
  node_.announce();
}

void LocalState::start_empty() {
  KVF_CHECK(is_ready() && state_.complete.empty());
  epoch_ = state_.synced = {};
  state_.log.phase = LogPhase::Off;
  flushed_by_ = 0;
  was_told_to_flush_ = false;
  wipe();
}

void LocalState::discard_logs() {
  ++generation_;
  edit().log = {.phase = state_.log.phase};
}

void LocalState::follow_layout(const Layout& layout, const PlaceSet& missed) {
  NodeState& state = edit();
  // Keys of ring positions that the node stops owning must be handed over to the new owners, but
  // only if the node may have keys. A new node has none, although its ranges may change several
  // times while service discovery finds the members.
  if (state.phase >= Phase::Switched || opening_.has_records) {
    state.outgoing.add(state.owned);
  }
  state.owned = layout.owned();
  state.outgoing = state.outgoing.without(state.owned);
  intact_outgoing_.add(state.complete.without(missed));
  intact_outgoing_ = intact_outgoing();
  state.complete = state.complete.intersection(state.owned).without(missed);
}

void LocalState::review(NodeId id, const NodeStatus& peer) {
  const bool is_serving = !peer.state.complete.empty() && !peer.state.is_solo;
  if (is_ready() && state_.is_solo && is_serving) {
    lose_data("the node served alone, and has now found the rest of the ring");
  }
  review_epoch(id, peer);
  const bool is_behind = is_serving && peer.state.epoch == epoch_ && !state_.complete.empty() &&
                         peer.state.horizon > state_.synced;
  if (is_ready() && is_behind) {
    lose_data("the other nodes have purged tombstones while this one was away");
  }
}

/// If the peer reports another last FLUSHALL (epoch) than this node has, this may adopt the peer's,
/// which normally empties the store. A peer that has all keys of some range, and so votes, is
/// trusted most. Any other node may have missed a FLUSHALL, or run on an old store.
void LocalState::review_epoch(NodeId id, const NodeStatus& peer) {
  const Stamp& theirs = peer.state.epoch;
  if (theirs == epoch_ || !peer.is_store_ready) {
    return;
  }
  const bool is_voter = !state_.complete.empty();
  const bool is_peer_voter = !peer.state.complete.empty();
  // Suppose that this node and the peer are both recovering, and so do not vote. This node then
  // ignores the peer's later FLUSHALL (epoch) as long as some voting member has the same epoch as
  // this node. Otherwise this node would adopt the peer's epoch and the voting member's in turn,
  // and empty its store each time.
  const bool is_convincing =
      is_peer_voter ? !is_voter || !peer.state.is_solo : !is_voter && !host_.has_voter_in(epoch_);
  if (theirs > epoch_ && is_convincing) {
    enter_epoch(theirs, id);
    return;
  }
  // Go back to a voting peer's earlier FLUSHALL timestamp (epoch) if nothing backs this node's
  // later one: no voting node has it, and this node did not get it in a Flush message. The later
  // timestamp then stems from an outdated store.
  const bool is_own_epoch_unbacked = !is_voter && !was_told_to_flush_;
  if (theirs < epoch_ && is_peer_voter && is_own_epoch_unbacked && !host_.has_voter_in(epoch_)) {
    enter_epoch(theirs, id);
  }
}

bool LocalState::must_repeat_flush(const NodeStatus& peer) const {
  return was_told_to_flush_ && state_.complete.empty() && peer.state.epoch < epoch_ &&
         !host_.has_voter_in(epoch_);
}

void LocalState::flush(const Stamp& epoch, NodeId coordinator, Done done) {
  if (epoch < epoch_) {
    done(false);
    return;
  }
  if (epoch > epoch_) {
    knows_store_epoch_ = true;
    enter_epoch(epoch, coordinator);
    was_told_to_flush_ = true;
  }
  if (stage_ == Stage::Wiping) {
    flush_waiters_.push_back(std::move(done));
  } else {
    done(is_ready());
  }
}

/// A ring of caches may restart empty instead of waiting for an absent member, by a FLUSHALL with
/// the timestamp `epoch`. A node that learns of that FLUSHALL through this call has acknowledged no
/// later write, so its emptied store lacks nothing and needs no recovery. A node that knew of the
/// FLUSHALL already ignores the call, because it may have acknowledged later writes and lost them,
/// and so must recover.
void LocalState::start_cold(const Stamp& epoch, NodeId coordinator) {
  if (is_ready() && epoch > epoch_) {
    cold_epoch_ = epoch;
    flush(epoch, coordinator, [](bool /*is_done*/) {});
  }
}

void LocalState::enter_epoch(const Stamp& epoch, NodeId peer) {
  flushed_by_ = peer;
  epoch_ = epoch;
  was_told_to_flush_ = false;
  node_.clock.observe(epoch);
  if (!is_ready()) {
    return;
  }
  if (knows_store_epoch_ || !state_.complete.empty() || host_.record_count() != 0 ||
      !node_.incoming.empty()) {
    wipe();
    return;
  }
  // The store is new to the ring, and its keys have no versions. Only record the time of the ring's
  // last FLUSHALL, and do not empty the store. The recovery from other replicas decides which of
  // the keys to keep.
  ++generation_;
  edit().epoch = epoch;
  state_.log = {.phase = state_.log.phase};
  state_.horizon = epoch;
  node_.announce();
}

void LocalState::wipe() {
  KVF_CHECK(has_loaded_);
  node_.log(base::LogLevel::Warning,
            epoch_.is_zero() ? "the node empties its store"
                             : "the ring was flushed, so the node empties its store",
            {{"peer", flushed_by_ == 0 ? "none" : node_.name(flushed_by_)},
             {"records", std::to_string(host_.record_count())}});
  stage_ = Stage::Wiping;
  ++generation_;
  // `state_.epoch`, the stamp of the last applied flush, keeps its old value until the store has
  // confirmed that it is empty.
  state_.horizon = epoch_;
  state_.synced = std::max(state_.synced, epoch_);
  state_.log = {.phase = state_.log.phase};
  if (!state_.complete.empty() && !epoch_.is_zero()) {
    state_.log.replicas = {make_witness(epoch_, state_.complete)};
  }
  NodeState wiped = stored_form();
  wiped.epoch = epoch_;
  node_.store.wipe(serialize(wiped),
                   [this, epoch = epoch_](StoreOutcome outcome) { on_wiped(epoch, outcome); });
}

void LocalState::on_wiped(const Stamp& epoch, StoreOutcome outcome) {
  if (stage_ != Stage::Wiping || outcome == StoreOutcome::Failed) {
    return;
  }
  if (outcome == StoreOutcome::Rejected) {
    on_store_closed("the store refused to be flushed; allow FLUSHDB, and restart the node");
    return;
  }
  // `epoch` is the FLUSHALL for which the store has just been emptied. It must not be later than
  // `epoch_`, which the node's messages report as the latest FLUSHALL.
  KVF_AUDIT(epoch <= epoch_);
  state_.epoch = epoch;
  knows_store_epoch_ = true;
  if (epoch != epoch_) {
    wipe();
    return;
  }
  if (std::exchange(cold_epoch_, {}) == epoch && !epoch.is_zero()) {
    state_.complete = state_.owned;
    state_.has_adopted = true;
  }
  opening_.has_records = false;
  opening_.has_data = false;
  opening_.has_unclaimed_keys = false;
  host_.on_store_wiped();
  become_ready();
}

void LocalState::raise_floor(const Stamp& stamp) {
  floor_ = std::max(floor_, stamp);
  promised_ = std::max(promised_, stamp);
  node_.clock.observe(stamp);
}

/// The store does not save each Paxos promise, but one upper limit for all promised ballots, the
/// ceiling. After a restart the replica votes for no ballot below the saved ceiling. Ballots are
/// timestamps, and the ceiling is saved ahead of the clock, so that few promises wait for a save.
void LocalState::secure_promise(const Stamp& ballot, Done done) {
  KVF_CHECK(floor_ <= promised_);
  KVF_AUDIT(!is_ready() || saved_ceiling_ <= state_.ceiling);
  promised_ = std::max(promised_, ballot);
  if (Stamp::at(ballot.unix_ms() + (kCeilingLead.count() / 2)) > state_.ceiling) {
    edit().ceiling = Stamp::at(ballot.unix_ms() + kCeilingLead.count());
  }
  if (ballot <= saved_ceiling_) {
    done(true);
  } else {
    save(std::move(done));
  }
}

}  // namespace kvferry::convergence
