#include "ring/log/follower.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::log {

namespace {

/// A follower that is preferred as the leader stops expecting the leadership after this many times
/// Tuning::leadership_transfer_delay. The leader has then evidently found it too slow.
constexpr int kLeadershipTransferDelaysMax = 2;
/// Under a steady load, an entry waits for the running store operation, and then for its own. A
/// follower that keeps up lags by those two operations. The third allows for their variation.
constexpr int kSavesBehindMax = 3;
/// A follower is far behind if it has not been up to date for this long.
constexpr base::Seconds kLagMax{5};

/// Returns why a replica must resynchronize its keys from the leader, instead of just applying the
/// leader's next entries. `is_contained` says whether the leader's log has the replica's last
/// entry.
CopyCause cause_of_copy(const HardState& hard_state, bool is_contained) {
  if (hard_state.data_state == DataState::Current) {
    return is_contained ? CopyCause::Behind : CopyCause::Rollback;
  }
  if (hard_state.data_state != DataState::Copying) {
    return CopyCause::DataLost;
  }
  return hard_state.position == Position{} ? CopyCause::NewLog : CopyCause::Restart;
}

}  // namespace

LeaderStatus Follower::leader_status() const {
  // Until the follower has matched its log with the leader's, it reports only a position from the
  // leader's own term. A coordinator sends the reported position with each batch, and the leader
  // searches its log from there on for an earlier attempt of that batch. A position from an older
  // term could lie beyond the end of the leader's log, so the leader would skip that attempt and
  // run the batch twice.
  const Position& own = context_.hard_state().position;
  const Sequence known = own.term == context_.hard_state().term ? own.sequence : Sequence();
  return {.leader = hears_leader() ? context_.group.members[leader_].id : NodeId(),
          .position = {context_.hard_state().term, stage_ == Stage::Joining ? known : applied()}};
}

bool Follower::is_prompt() const {
  return is_in_step() && hears_leader() && applied() >= due_;
}

bool Follower::is_up_to_date() const {
  return is_in_step() && hears_leader() && (applied() >= due_ || context_.now < keeps_up_until_);
}

bool Follower::is_far_behind() const {
  return is_in_step() && hears_leader() && !is_up_to_date() && context_.now - kept_up_at_ > kLagMax;
}

bool Follower::expects_leadership_transfer() const {
  return context_.tuning.balances_leaders && context_.self < leader_ && reported_.may_lead &&
         context_.now - willing_since_ <
             context_.tuning.leadership_transfer_delay * kLeadershipTransferDelaysMax;
}

void Follower::on_message(Heartbeat&& heartbeat) {
  heard_at_ = context_.now;
  round_ = std::max(round_, heartbeat.round);
  stable_ = std::max(stable_, heartbeat.stable);
  leader_synced_ = std::max(leader_synced_, heartbeat.last.sequence);
  owes_reply_ = true;
  context_.outbox.send(context_.id(), leader_status());
  if (stage_ != Stage::Joining && received_.sequence < heartbeat.sent) {
    has_gap_ = true;
    gap_stream_ = heartbeat.stream;
  }
  // Ignore the heartbeat until the leader's log ends with an entry of the leader's own term. Before
  // that, an uncommitted entry that this follower must roll back could have a higher position (term
  // and sequence number) than the leader's last entry. Also ignore a heartbeat that reports an
  // earlier end of the log than a previous heartbeat did.
  if (heartbeat.last.term != heartbeat.term || (heartbeat_ && heartbeat.last < heartbeat_->last)) {
    return;
  }
  // The leader no longer has the entries that this follower lacks, so the follower must
  // resynchronize its keys from the leader's store.
  if (stage_ != Stage::Joining && received_.sequence < heartbeat.oldest) {
    on_entries_freed();
  }
  if (!heartbeat_ || heartbeat_->last < heartbeat.last) {
    grown_at_ = context_.now;
  } else if (context_.now - grown_at_ >= context_.tuning.election_timeout) {
    // This replica may be pausing between two attempts to resynchronize its keys, because it could
    // not copy them as fast as the leader's log grew. The log has stopped growing, so end the
    // pause. The leader may even be unable to commit writes until this replica has caught up.
    join_at_ = {};
  }

  // `due_` is the end of the leader's log at the previous heartbeat. The leader may send the same
  // heartbeat on two connections, so a heartbeat that comes within half an interval does not
  // advance `due_`.
  if (!heartbeat_ || context_.now - due_since_ >= context_.tuning.heartbeat_interval / 2) {
    due_ = (heartbeat_ ? *heartbeat_ : heartbeat).last.sequence;
    due_since_ = context_.now;
  }
  heartbeat_ = std::move(heartbeat);
}

/// The follower accepts only the next entry of the leader's log. This is Raft's log matching: two
/// replicas with the same position have applied the same entries.
bool Follower::is_next(const Position& position) const {
  if (stage_ == Stage::Joining || !heartbeat_) {
    return false;
  }
  const bool follows =
      position.sequence == received_.sequence + 1 && position.term >= received_.term;
  return follows && heartbeat_->lineage.contains(position);
}

void Follower::on_message(Append&& append) {
  heard_at_ = context_.now;
  round_ = std::max(round_, append.round);
  stable_ = std::max(stable_, append.stable);
  const Sequence last =
      append.entries.empty() ? Sequence() : append.entries.back().position.sequence;
  leader_synced_ = std::max(leader_synced_, append.synced.value_or(last));
  // The follower silently drops entries that arrive after a lost one, and reports the gap at the
  // next heartbeat. A report for each Append would make the leader retransmit the entries many
  // times.
  for (Entry& entry : append.entries) {
    if (is_next(entry.position)) {
      received_ = entry.position;
      arrived_.push_back(std::move(entry));
      apply_at_ = {};
    }
  }
}

void Follower::on_message(const PositionReply& reply) {
  // This replica has finished copying the leader's keys, and has asked where the leader's log ends.
  // A reply in this term proves that the leader led throughout the copy, so every copied key comes
  // from its log. The id must match, because the reply to an earlier request could name a position
  // from before the copy ended.
  if (stage_ == Stage::Locating && reply.id == request_id_) {
    end_ = reply.assigned;
    stage_ = Stage::Replaying;
    ++(is_refetch_ ? context_.counters.log_refetches : context_.counters.log_copies);
  }
}

void Follower::on_copied(std::uint64_t unordered_time) {
  if (stage_ == Stage::Copying) {
    // This replica copied the leader's keys instead of applying the entries up to `skipped_`. If a
    // key here had a newer value from a write that bypassed the log, the copy kept that value, so
    // this replica never stored what a skipped entry wrote to the key. Clients that still wait for
    // a skipped entry are therefore told that the outcome of their write is unknown.
    if (unordered_time > context_.hard_state().time) {
      context_.discarded = std::max(context_.discarded, skipped_);
    }
    stage_ = Stage::Locating;
    request_id_ = (std::uint64_t{context_.draw()} << 32U) | context_.draw();
    repeat_at_ = {};
  }
}

void Follower::leave_log() {
  stage_ = Stage::Joining;
  arrived_.clear();
  put_off_ = 0;
  heartbeat_.reset();
  context_.journal.storage().forget_leader();
}

/// Restarts the resynchronization of keys, because the leader has freed entries that this replica
/// lacks. Each attempt may make the leader snapshot large values, so the replica backs off from the
/// second aborted attempt in a row. The first may only mean that this node has been away.
void Follower::on_entries_freed() {
  if (!is_in_step() && std::exchange(has_lost_copy_, true)) {
    copy_pause_ =
        std::clamp(copy_pause_ * 2, context_.tuning.copy_pause_min, context_.tuning.copy_pause_max);
    join_at_ = context_.now + copy_pause_;
  }
  leave_log();
}

/// Whether this replica and the leader have recorded different random ids for the term numbered
/// `term`. The number has then been used twice, as can happen after a store was cloned or restored,
/// so equal positions in that term do not imply equal data.
bool Follower::has_other_term_id(const Heartbeat& heartbeat, Term term) const {
  const std::optional<Provenance>& own = context_.hard_state().provenance;
  return own && heartbeat.provenance &&
         own->history.differs_in({context_.ballot, term}, heartbeat.provenance->history);
}

void Follower::join(const Heartbeat& heartbeat) {
  Journal& journal = context_.journal;
  const HardState& hard_state = journal.hard_state();
  KVF_CHECK(stage_ == Stage::Joining && arrived_.empty() && journal.is_idle());
  // A position outside the leader's log means that the store has applied entries that were never
  // committed. The store cannot undo them, so the replica rolls back by copying the leader's keys.
  const bool is_contained = (heartbeat.lineage.contains(hard_state.position) &&
                             !has_other_term_id(heartbeat, hard_state.position.term)) ||
                            !context_.tuning.has(Safeguard::Rollback);
  if (hard_state.data_state == DataState::Current && is_contained &&
      hard_state.position.sequence >= heartbeat.oldest) {
    stage_ = Stage::InStep;
    time_ = hard_state.time;
  } else {
    begin_copy(heartbeat, cause_of_copy(hard_state, is_contained));
  }
  received_ = journal.tail().last();
  joined_ = journal.save();
  has_gap_ = reported_.wants_entries;
  gap_stream_ = 0;
}

/// Whether the replica can apply the leader's entries from `common`, the last position that both
/// logs share. The replica's data must differ from the data at `common` only by its own later
/// entries, and the leader must still have all entries after `common`.
bool Follower::can_replay_from(const Position& common, const Heartbeat& heartbeat) const {
  const HardState& hard_state = context_.hard_state();
  const bool is_same_term = !has_other_term_id(heartbeat, common.term) ||
                            !context_.tuning.has(Safeguard::ReplayFromSameTerm);
  // Do not replay if this replica or the leader has a pending flush (a FLUSHALL or FLUSHDB that is
  // in the log, but has not been carried out). The hard state does not show whether the flush's
  // entry lies before or after `common`. If the entry were rolled back but the flush stayed
  // pending, this replica would erase the keys when it next became the leader.
  const bool has_no_flush = (hard_state.flush.time == 0 && heartbeat.flush.time == 0) ||
                            !context_.tuning.has(Safeguard::NoReplayAcrossFlush);
  return hard_state.data_state == DataState::Current && common.sequence >= heartbeat.oldest &&
         is_same_term && has_no_flush;
}

void Follower::begin_copy(const Heartbeat& heartbeat, CopyCause cause) {
  Journal& journal = context_.journal;
  const HardState& hard_state = journal.hard_state();
  const std::optional<Position> common =
      hard_state.lineage.last_common(hard_state.position, heartbeat.lineage);
  // If possible, apply the leader's entries from the last position that both logs share. If the
  // replica skipped those entries, it would have to fetch every key that they wrote from the
  // leader.
  if (common && can_replay_from(*common, heartbeat)) {
    KVF_CHECK(journal.tail().last() == hard_state.position);
    is_refetch_ = common->sequence >= journal.tail().oldest() &&
                  journal.storage().limit_copy(journal.tail(), common->sequence);
    journal.tail() = Tail(*common);
    // The timestamp of the entry at `common` is not known here, so clear `time_`, the timestamp of
    // the last applied entry. Applying the next entry sets it again. The leader's log has such an
    // entry after `common`: at least the first entry of the leader's own term.
    time_ = 0;
  } else {
    is_refetch_ = false;
    journal.tail() = Tail(heartbeat.last);
    time_ = heartbeat.time;
    // The replica jumps to the end of the leader's log, so it may skip a FLUSHALL or FLUSHDB entry,
    // or roll one back. It therefore takes from the heartbeat which flush, if any, is in the log
    // but has yet to be carried out.
    if (hard_state.flush != heartbeat.flush) {
      journal.edit().flush = heartbeat.flush;
    }
  }
  journal.mark_copying(cause);
  // While the replica resynchronizes its keys, it votes only for candidates whose logs reach
  // `hard_state.position`. Lower that position to `common`, the last entry that this replica shares
  // with the leader, which still covers every committed entry that the replica has confirmed. If no
  // shared entry is known, the position stays unchanged. A position that is too high is safe,
  // because the replica then only refuses more candidates.
  if (common && *common != hard_state.position) {
    ++context_.counters.rollbacks;
    journal.edit().position = *common;
    journal.edit().lineage.cut(*common);
  }
  stage_ = Stage::Marking;
  skipped_ = applied();
  copy_from_ = is_refetch_ ? skipped_ : heartbeat.last.sequence;
  context_.discarded = std::min(context_.discarded, skipped_);
}

void Follower::step_copy(const Heartbeat& heartbeat) {
  Journal& journal = context_.journal;
  // Keys are copied at different moments, and some already reflect entries that this replica has
  // not applied yet. The data matches a log position again only when the replica has applied all of
  // those entries.
  const bool has_replayed =
      (applied() >= end_ && time_ >= end_time_) || !context_.tuning.has(Safeguard::ReplayToEnd);
  if (stage_ == Stage::Marking && journal.is_stored(joined_) && applied() >= copy_from_) {
    // Before any key is replaced by the leader's version, the store must have saved that a
    // resynchronization is running. Otherwise, after a restart, the mixture of old and new keys
    // would pass for consistent data.
    KVF_CHECK(journal.is_marked_copying());
    stage_ = Stage::Copying;
    journal.storage().copy(context_.group.members[leader_].id, time_);
  } else if (stage_ == Stage::Locating && context_.now >= repeat_at_) {
    repeat_at_ = context_.now + context_.tuning.repeat_interval;
    context_.send_ahead(leader_, PositionRequest{.term = heartbeat.term, .id = request_id_});
  } else if (stage_ == Stage::Replaying && has_replayed && journal.is_idle() &&
             heartbeat.lineage.contains(journal.tail().last())) {
    KVF_CHECK(context_.hard_state().data_state != DataState::Current);
    HardState& hard_state = journal.edit();
    hard_state.data_state = DataState::Current;
    hard_state.position = journal.tail().last();
    hard_state.time = time_;
    hard_state.lineage = heartbeat.lineage;
    hard_state.lineage.cut(hard_state.position);
    stage_ = Stage::InStep;
    skipped_ = 0;
    has_lost_copy_ = false;
    copy_pause_ = {};
    joined_ = journal.save();
  }
}

void Follower::on_stored(StoreOperation& work) {
  if (work.entries.empty() || stage_ == Stage::Joining) {
    return;
  }
  end_time_ = std::max(end_time_, work.ahead_time);
  if (work.outcome == StoreOperation::Outcome::Done) {
    time_ = context_.journal.tail().at(applied()).time;
    if (applied() >= group_due_) {
      const auto taken = std::chrono::floor<base::Millis>(context_.now - group_began_);
      keeps_up_until_ = group_began_ + (std::min(taken, kSaveTimeMax) * kSavesBehindMax);
    }
    const bool is_of_this_term = work.entries.back().position.term == work.commits.term;
    if (is_of_this_term && is_in_step() && applied() > work.commits_until) {
      ahead_until_ = applied();
    }
    hold_own_answers(work);
    send_receipts(work);
    note_commits();
    answer_own_clients();
    return;
  }
  // No later entry can repair data that matches no log position, so the replica starts over and
  // copies the keys from the leader.
  if (work.outcome == StoreOperation::Outcome::Diverged) {
    leave_log();
    return;
  }
  KVF_CHECK(work.outcome != StoreOperation::Outcome::Ahead || !work.must_stay_current);
  // The data matches no single log position if keys fetched from the leader already reflect entries
  // that this replica has not applied (Ahead), or if some keys lack the change of an entry that it
  // has applied (Damaged). The replica then counts as resynchronizing, and goes on applying entries
  // until its data matches a position again.
  if (work.outcome == StoreOperation::Outcome::Ahead ||
      (work.outcome == StoreOperation::Outcome::Damaged && is_in_step())) {
    // The first recorded cause of a resynchronization stays. After Outcome::Damaged, Journal::end()
    // has already recorded one, so CopyCause::KeysAhead takes effect only after Outcome::Ahead.
    context_.journal.mark_copying(CopyCause::KeysAhead);
    stage_ = Stage::Replaying;
  } else if (work.outcome != StoreOperation::Outcome::Damaged &&
             (arrived_.empty() || arrived_.front().time > work.awaited_time)) {
    apply_at_ = context_.now + context_.tuning.repeat_interval;
  }
  put_off(work);
}

void Follower::put_off(StoreOperation& work) {
  const bool is_merely_rejected = is_in_step() && work.outcome == StoreOperation::Outcome::Rejected;
  put_off_ = is_merely_rejected ? 0 : work.entries.size();
  awaited_time_ = work.awaited_time;
  std::ranges::move(arrived_, std::back_inserter(work.entries));
  arrived_.swap(work.entries);
}

/// Prepares the replies to this node's own clients from the entries that `work` has just stored. If
/// this voter and the leader form a majority, an entry is committed once both have stored it, so
/// this node need not wait for the leader to send the replies.
void Follower::hold_own_answers(const StoreOperation& work) {
  // The replica's copy of an entry counts toward a commit here only if the replica is a voter, and
  // is not resynchronizing its keys from the leader.
  const bool counts = is_in_step() && context_.group.is_voter(context_.self);
  if (!counts || context_.group.majority() > 2) {
    return;
  }
  for (const Entry& done : work.entries) {
    const Entry& entry = context_.journal.tail().at(done.position.sequence);
    if (entry.submission.coordinator != context_.id() || entry.is_flush) {
      continue;
    }
    // Prepare no reply for an entry of an earlier term: as in Raft, a later leader may replace such
    // an entry although a majority has it. Also prepare none if the write's consistency level
    // requires other datacenters to store the entry first. Leader::try_answer() applies the same
    // conditions.
    if (entry.position.term == context_.hard_state().term && !entry.needs_other_datacenters) {
      held_answers_.push_back(
          {.sequence = entry.position.sequence,
           .answer = {.number = entry.submission.number, .replies = entry.replies}});
    }
  }
}

/// On a replica that is not a voter, acknowledges each entry that `work` has stored with a Receipt
/// to the write's coordinator, if that node is in this datacenter. The coordinator uses the
/// receipts to tell when a majority of this datacenter has the write, so a replica that is still
/// resynchronizing its keys sends none.
void Follower::send_receipts(const StoreOperation& work) {
  if (context_.group.is_voter(context_.self) || !is_in_step() ||
      !context_.journal.is_stored(joined_)) {
    return;
  }
  for (const Entry& done : work.entries) {
    const Entry& entry = context_.journal.tail().at(done.position.sequence);
    const auto [coordinator, number] = entry.submission;
    if (entry.needs_other_datacenters && !entry.is_flush &&
        context_.outbox.is_in_own_datacenter(coordinator)) {
      context_.outbox.send(coordinator, Receipt{number, context_.id(), entry.replies});
    }
  }
}

/// Sends the replies that this replica has prepared for its own node's clients, once the leader has
/// the writes' entries on disk too. Until then, a write may be on this replica's disk only. If the
/// leader crashed and lost the entry, it could be elected again by the third of three voters, and
/// roll the write back.
void Follower::answer_own_clients() {
  const Sequence limit =
      context_.tuning.has(Safeguard::AnswerAfterSync) ? leader_synced_ : Sequence(kCounterMax);
  auto held = held_answers_.begin();
  for (; held != held_answers_.end() && held->sequence <= limit; ++held) {
    KVF_CHECK(held->sequence <= leader_synced_ || !context_.tuning.has(Safeguard::AnswerAfterSync));
    const bool may_be_discarded = held->sequence <= context_.discarded;
    if (!may_be_discarded) {
      held->answer.leader_status = leader_status();
      context_.outbox.send(context_.id(), std::move(held->answer));
    }
  }
  held_answers_.erase(held_answers_.begin(), held);
}

/// Returns the last entry that this replica may record as committed, which is the last entry known
/// to be on the leader's disk. The leader could lose a later entry in a crash. If this replica had
/// recorded that entry as committed, it would refuse to follow the restarted leader, because a
/// replica never follows a node that lacks a committed entry.
Sequence Follower::commit_limit() const {
  return context_.tuning.has(Safeguard::CommitAfterSync) ? leader_synced_ : Sequence(kCounterMax);
}

/// The leader may send entries before its own fsync has ended, so this replica may store them
/// first. This records such entries as committed once the leader has reported that they are on its
/// disk too.
void Follower::note_commits() {
  if (ahead_until_ != 0) {
    guard_.note_committed(std::min(ahead_until_, commit_limit()));
    ahead_until_ = ahead_until_ > commit_limit() ? ahead_until_ : Sequence();
  }
}

/// Whether an entry of the leader's term, up to commit_limit(), is committed once this replica has
/// stored it. That holds for a voter that forms a majority with the leader. It also holds in other
/// datacenters, because the leader sends them only committed entries.
bool Follower::commits_by_storing() const {
  return is_in_step() &&
         (context_.group.majority() <= 2 || !context_.group.is_voter(context_.self));
}

/// Whether this replica must keep its data at an exact log position, which a replica needs in order
/// to become the leader. This is required of a voter that has every committed entry, so that the
/// range always has a possible successor for its leader. It matters when the replica fetches a key
/// from the leader, and the value already reflects entries that the replica has not applied. The
/// replica must then wait for those entries before it installs the value.
bool Follower::must_stay_current() const {
  if (!is_in_step() || !heartbeat_ || !heartbeat_->provenance ||
      !context_.group.is_voter(context_.self)) {
    return false;
  }
  const Span& committed = heartbeat_->provenance->committed;
  return committed.name.ballot != context_.ballot || committed.last <= applied();
}

void Follower::begin_applying() {
  Journal& journal = context_.journal;
  KVF_CHECK(put_off_ <= arrived_.size());
  if (put_off_ == 0) {
    group_began_ = context_.now;
    group_due_ = due_;
  }
  const auto put_off_end = arrived_.begin() + static_cast<std::ptrdiff_t>(put_off_);
  const auto end = std::exchange(put_off_, 0) == 0
                       ? arrived_.end()
                       : std::find_if(put_off_end, arrived_.end(), [this](const Entry& entry) {
                           return entry.time > awaited_time_;
                         });
  std::move(arrived_.begin(), end, std::back_inserter(journal.work().entries));
  arrived_.erase(arrived_.begin(), end);
  journal.work().leader = context_.group.members[leader_].id;
  journal.work().commits =
      commits_by_storing() ? TermName{context_.ballot, context_.hard_state().term} : TermName{};
  journal.work().commits_until = commit_limit();
  journal.work().must_stay_current = must_stay_current();
  journal.work().ends_copy = stage_ == Stage::Replaying && received_.sequence >= due_;
  KVF_CHECK(journal.work().commits_until <= leader_synced_ ||
            !context_.tuning.has(Safeguard::CommitAfterSync));
  journal.begin(context_.now);
}

void Follower::step() {
  Journal& journal = context_.journal;
  if (heartbeat_) {
    const Heartbeat& heartbeat = *heartbeat_;
    if (stage_ == Stage::Joining && journal.is_idle() && context_.now >= join_at_) {
      join(heartbeat);
    }
    if (stage_ != Stage::Joining) {
      guard_.follow(heartbeat, is_in_step());
    }
    step_copy(heartbeat);
  }
  if (is_up_to_date()) {
    kept_up_at_ = context_.now;
  }
  note_commits();
  answer_own_clients();
  const bool has_due_entries = !arrived_.empty() && context_.now >= apply_at_;
  // Changes to the hard state, such as a vote, are saved in an operation of their own first,
  // because the store may postpone an operation that has entries.
  if (has_due_entries && journal.is_saved() && journal.is_ready(context_.now, context_.tuning)) {
    begin_applying();
  }
  if (stage_ != Stage::Joining) {
    journal.tail().release(stable_, context_.given_up_before());
    // A voter keeps the entries that the leader keeps for a lagging follower. As the next leader it
    // would otherwise make that follower copy, and have no majority meanwhile.
    const Tuning& tuning = context_.tuning;
    const bool may_succeed = heartbeat_ && context_.group.is_voter(context_.self);
    journal.tail().trim(tuning.tail_bytes_max,
                        may_succeed ? std::min(applied(), heartbeat_->oldest) : applied());
    journal.tail().trim(std::max(tuning.tail_bytes_max, tuning.kept_bytes_max), applied());
  }
  report();
}

void Follower::report() {
  const bool has_joined = stage_ != Stage::Joining;
  const Group& group = context_.group;
  // A replica that is resynchronizing its keys does not confirm entries to the leader, unless its
  // datacenter has too few replicas for a majority without it. The reason is that it judges
  // election candidates by its saved position, which does not advance during the resynchronization.
  // It could therefore vote for a candidate that lacks an entry which it had helped to commit. For
  // the same reason, it resumes confirming only once its new position is saved.
  const bool counts =
      is_in_step() ||
      group.size_of(group.members[context_.self].datacenter) <= kConfirmWhileCopyingRacksMax ||
      !context_.tuning.has(Safeguard::NoConfirmingWhileCopying);
  const Progress progress{.term = context_.hard_state().term,
                          .round = round_,
                          .received = has_joined ? received_.sequence : Sequence(),
                          .stored = has_joined ? applied() : Sequence(),
                          .skipped = skipped_,
                          .wants_entries = has_joined,
                          .has_gap = std::exchange(has_gap_, false),
                          .confirms = has_joined && counts && context_.journal.is_stored(joined_),
                          .may_lead = is_in_step() && context_.may_lead,
                          .discarded = context_.discarded,
                          .gap_stream = std::exchange(gap_stream_, 0)};
  // The leader counts `stored` toward commits, so `stored` must never include an entry that the
  // follower has received but not applied.
  KVF_CHECK(progress.stored <= progress.received);
  const auto leader_status_of = [](const Progress& one) {
    return std::tie(one.round, one.stored, one.skipped, one.wants_entries, one.confirms,
                    one.may_lead);
  };
  const bool answers_heartbeat = std::exchange(owes_reply_, false);
  if (answers_heartbeat || progress.has_gap ||
      leader_status_of(progress) != leader_status_of(reported_)) {
    willing_since_ = reported_.may_lead ? willing_since_ : context_.now;
    reported_ = progress;
    if (answers_heartbeat) {
      context_.send_ahead(leader_, progress);
    } else {
      // A Progress message that does not answer a heartbeat is not urgent, so it uses the
      // connection that carries client requests. It can share a packet with them, which saves CPU
      // time.
      context_.send(leader_, progress);
    }
  }
}

}  // namespace kvferry::convergence::log
