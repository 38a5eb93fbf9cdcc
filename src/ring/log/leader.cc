#include "ring/log/leader.h"

#include <algorithm>
#include <bit>
#include <ranges>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::log {

namespace {

/// After a failed leadership transfer, the leader serves requests for this many times
/// Tuning::pause_max before it pauses for another attempt.
constexpr int kWorkPerPause = 4;
/// A new leader steps down if its store has not saved the term's first entry within this many times
/// Tuning::stall_timeout.
constexpr int kStallsBeforeFirstEntryMax = 4;
/// A leader whose store hangs steps down after this many times Tuning::stall_timeout, even if no
/// follower has accepted the leadership.
constexpr int kStallsMax = 8;
/// A batch that is resent after a change of leader may be the one that crashed the previous
/// leader's store, so it runs in a store operation of its own. A leader isolates at most this many
/// such batches, because each operation may cost an fsync.
constexpr std::size_t kLoneRetriesMax = 32;

std::string flush_reply(std::uint64_t time) {
  return encode(encode(time));
}

/// Whether a follower that may be running has yet to tell a new leader which entries it lacks.
bool awaits_position(const Context& context, const ProgressTracker& tracker) {
  for (MemberIndex index = 0; index < context.group.members.size(); ++index) {
    const FollowerProgress& follower = tracker.of(index);
    if (index != context.self && !follower.wants_entries &&
        context.now - follower.heard_at <= context.tuning.election_timeout) {
      return true;
    }
  }
  return false;
}

}  // namespace

Leader::Leader(Context& context)
    : context_(context),
      tracker_(context),
      elected_at_(context.now),
      first_(context.hard_state().position.sequence + 1),
      queued_(1) {}

LeaderStatus Leader::leader_status() const {
  return {.leader = context_.id(),
          .position = {context_.hard_state().term, context_.hard_state().position.sequence}};
}

void Leader::answer(const SubmissionId& id, Answer::Kind kind, std::string replies) {
  context_.outbox.send(id.coordinator, Answer{.number = id.number,
                                              .kind = kind,
                                              .leader_status = leader_status(),
                                              .replies = std::move(replies)});
}

/// Returns the ids of the submissions that this leader refuses when it steps down. A refusal
/// guarantees that the submission had no effect, so the result omits those that the store has begun
/// to execute.
std::vector<SubmissionId> Leader::unbegun() const {
  std::vector<SubmissionId> ids;
  for (const Submission& submission : queued_) {
    if (submission.id != SubmissionId{}) {
      ids.push_back(submission.id);
    }
  }
  return ids;
}

void Leader::on_submission(Submission submission) {
  const Tuning& tuning = context_.tuning;
  const Tail& tail = context_.journal.tail();
  const Entry* const entry = submission.is_read ? nullptr : tail.find(submission.id);
  if (submission.id == SubmissionId{}) {
    return;
  }
  if (open_.contains(submission.id)) {
    // An earlier attempt of this batch is still in progress, so the retry must not run. The retry
    // gets an explicit refusal, because the coordinator can conclude that a write has not run only
    // when every attempt has been refused.
    answer(submission.id, Answer::Kind::Refused);
  } else if (entry != nullptr && tuning.has(Safeguard::StoredReplies)) {
    // An earlier attempt has run, perhaps under another leader. The retry must not run again, so it
    // gets that attempt's replies, once the entry is committed.
    ++context_.counters.stored_replies;
    open_.insert(submission.id);
    await(submission, entry->position.sequence, entry->replies);
  } else if (context_.is_closed || open_.size() >= tuning.unanswered_max) {
    // Refuse the batch if the leader is overloaded, or if a new log is about to replace this one.
    // The new log begins with this log's data, so this log must stop growing.
    answer(submission.id, Answer::Kind::Refused);
  } else if (!submission.is_read && tail.base() > submission.after &&
             tuning.has(Safeguard::RetryWithinTail)) {
    // An earlier attempt of this batch may be among the entries that have been dropped from memory,
    // so running the retry could execute the write twice.
    answer(submission.id, Answer::Kind::TooOld);
  } else {
    open_.insert(submission.id);
    KVF_CHECK(entry == nullptr || !tuning.has(Safeguard::StoredReplies));
    const bool is_awaited = submission.is_flush && context_.now < awaits_flush_until_;
    queued_.insert(is_awaited ? queued_.begin() : queued_.end(), std::move(submission));
  }
}

/// Sends `replies` for a write that changes nothing, without adding a log entry. As for a read, the
/// answer waits until all entries in this leader's store are committed, and a majority has
/// confirmed that this replica still leads.
bool Leader::answer_without_entry(const Submission& submission, std::string replies) {
  const Tail& tail = context_.journal.tail();
  // An earlier attempt of the batch may have changed data. The client must then get that attempt's
  // replies, so the batch has to go through on_submission().
  const bool may_have_run = open_.contains(submission.id) || tail.find(submission.id) != nullptr ||
                            tail.base() > submission.after;
  const bool takes_requests = !context_.is_closed && !pause_ && !is_flushing() &&
                              open_.size() < context_.tuning.unanswered_max;
  if (may_have_run || !takes_requests) {
    return false;
  }
  open_.insert(submission.id);
  waiters_.push_back({.id = submission.id,
                      .sequence = std::max(first_, context_.hard_state().position.sequence),
                      .round = needs_round(submission) ? tracker_.request_round() : Round{},
                      .kind = Answer::Kind::Unlogged,
                      .replies = std::move(replies),
                      .began = context_.now});
  return true;
}

/// Whether a read must wait for a round of confirmations from the followers. A deposed leader may
/// not know of its successor, and would return stale data, so a majority must confirm the leader's
/// term after the read was submitted. The leader itself is one confirmation. The node that
/// submitted the read is a second if it is a voter that follows this leader, so with three voters
/// such a read needs no round.
bool Leader::needs_round(const Submission& submission) const {
  return (submission.confirms_term ? 2U : 1U) < context_.group.majority() &&
         context_.tuning.has(Safeguard::ReadRound);
}

/// Returns whether the first queued submission may run. A FLUSHALL or FLUSHDB carries the position
/// at which its coordinator believed the log to end, and is rejected if the log ends elsewhere.
/// Otherwise a delayed flush, whose client has already received an error, could erase later writes.
/// The rejection reports the log's actual end, and the leader holds other requests until the
/// coordinator has had time to resubmit the flush with that position.
bool Leader::admit_next() {
  const auto is_late = [this](const Submission& submission) {
    return submission.is_flush && submission.after != context_.hard_state().position &&
           context_.tuning.has(Safeguard::FlushAtSeenPosition);
  };
  if (is_late(queued_.front())) {
    // Reject at once every queued FLUSHALL or FLUSHDB whose coordinator believed the log to end
    // elsewhere than it does. After a rejection the leader pauses so that the flush can be
    // resubmitted. Rejecting them one by one would cost a whole pause for each flush whose client
    // has gone.
    for (const Submission& late : queued_ | std::views::filter(is_late)) {
      await(late, first_, flush_reply(0));
    }
    std::erase_if(queued_, is_late);
    awaits_flush_until_ = context_.now + context_.tuning.election_timeout;
  }
  if (!queued_.empty() && queued_.front().is_flush) {
    queued_.front().requests.clear();
    awaits_flush_until_ = {};
    return true;
  }
  return !queued_.empty() && context_.now >= awaits_flush_until_;
}

/// A FLUSHDB takes two log entries: the first announces it, and a replica erases the database when
/// it stores the second. This function queues the second. No rollback could undo the erasure, so it
/// does so only after the first entry is committed.
void Leader::queue_end_of_flush() {
  const FlushScope scope = context_.hard_state().flush.scope;
  if (scope != kAllDatabases && has_decided_flush() && context_.journal.is_idle() &&
      (queued_.empty() || queued_.front().id != SubmissionId{})) {
    queued_.push_front({.flush_scope = scope});
  }
}

bool Leader::on_fetch(MemberIndex from, OpenFetch fetch) {
  tracker_.on_fetch(from, std::move(fetch));
  const bool is_awaited = tracker_.is_awaited(from, committed());
  fetched_until_ = is_awaited ? assigned_ : fetched_until_;
  return is_awaited;
}

/// Whether the leader must pause new requests because commits are waiting for a follower that is
/// fetching keys from it. A fetched key may already contain the changes of later entries. The
/// follower must then apply those entries too, which may require further fetches, so under load it
/// would never finish. Commits that are slow for any other reason cause no pause, because distant
/// voters need many entries in flight.
bool Leader::waits_for_fetch() const {
  if (fetched_until_ == 0) [[likely]] {
    return false;
  }
  const Tail& tail = context_.journal.tail();
  const Sequence oldest = std::max(committed(), tail.base().sequence) + 1;
  return oldest <= std::min(fetched_until_, tail.last().sequence) &&
         context_.now - tail.appended_at(oldest) > context_.tuning.heartbeat_interval;
}

void Leader::execute_queued() {
  Journal& journal = context_.journal;
  const Tuning& tuning = context_.tuning;
  if (queued_.empty() || pause_ || !journal.is_ready(context_.now, tuning)) {
    return;
  }
  // Hold client requests in three cases. The term's empty first entry still runs, because the
  // followers need it.
  // 1. So many followers are resynchronizing their keys that no entry can be committed. They would
  // fetch the keys of a new multi-key write one at a time, and keep only a part of that write if
  // the leader's store failed.
  // 2. A FLUSHALL or FLUSHDB is in the log, but this replica has not erased its keys yet. The flush
  // would erase a new write, and a read could return keys that another node has already erased.
  // 3. Commits are waiting for a follower that is fetching keys (see waits_for_fetch()).
  const bool is_held = !tracker_.can_commit() || is_flushing() || waits_for_fetch();
  if ((is_held && queued_.front().id != SubmissionId{}) || !admit_next()) {
    return;
  }
  journal.work().committed = committed();
  journal.work().follower_lag = tracker_.follower_lag();
  if (journal.tail().bytes_after(std::max(journal.work().committed, first_)) >
      tuning.window_bytes_max) {
    return;  // Backpressure: too many bytes are uncommitted.
  }
  assigned_ = context_.hard_state().position.sequence;
  for (std::size_t bytes = 0; !queued_.empty() && bytes < tuning.work_bytes_max;
       queued_.pop_front()) {
    Submission& submission = queued_.front();
    // A batch that was first sent to an earlier leader may be the one that crashed that leader's
    // store. Run it in a store operation of its own, so that no other batch fails with it if it
    // crashes this store too.
    const bool is_suspect = submission.has_outlasted_leader() && lone_retries_ < kLoneRetriesMax;
    const bool runs_alone = is_suspect || submission.is_flush;
    if ((runs_alone || is_held) && !journal.work().jobs.empty()) {
      break;
    }
    const bool follows_write = assigned_ != context_.hard_state().position.sequence;
    // One store operation runs several batches, and a transaction's WATCHed keys are checked for
    // changes before the whole operation begins. That check would miss a write by an earlier batch
    // of the same operation, so leave this transaction for the next operation.
    if (follows_write && submission.has_watched_keys &&
        journal.storage().may_write_watched(journal.work(), submission)) {
      break;
    }
    KVF_CHECK(!is_flushing() || submission.id == SubmissionId{});
    lone_retries_ += is_suspect ? 1 : 0;
    bytes += runs_alone ? tuning.work_bytes_max : submission.requests.size();
    if (!submission.is_read) {
      ++assigned_;
    } else if (needs_round(submission)) {
      work_round_ = tracker_.request_round();
    }
    Entry entry{.position = {context_.hard_state().term, assigned_},
                .submission = submission.id,
                .needs_other_datacenters = (submission.datacenters & ~own_datacenter()) != 0,
                .is_flush = submission.is_flush,
                .flush_scope = submission.flush_scope};
    KVF_CHECK(!entry.ends_flush() || (is_flushing() && journal.work().jobs.empty()));
    journal.work().jobs.push_back({std::move(submission), std::move(entry)});
  }
  journal.begin(context_.now);
}

std::optional<MemberIndex> Leader::home_of(const Submission& submission) const {
  return submission.home == context_.id() ? std::nullopt : context_.group.find(submission.home);
}

void Leader::replicate(const Submission& submission) {
  const bool is_local = (submission.datacenters & ~own_datacenter()) == 0;
  tracker_.await(assigned_, home_of(submission), submission.is_bulk && is_local);
}

Leader::Waiter& Leader::await(const Submission& submission, Sequence sequence,
                              std::string replies) {
  Waiter& waiter = waiters_.emplace_back(Waiter{.id = submission.id,
                                                .sequence = sequence,
                                                .replies = std::move(replies),
                                                .began = context_.now});
  if (submission.is_flush && waiter.replies.empty()) {
    const HardState& hard_state = context_.hard_state();
    const bool is_of_all = submission.flush_scope == kAllDatabases;
    waiter.replies = flush_reply(is_of_all ? hard_state.flush.time : hard_state.time);
    // A FLUSHDB takes two entries: the first announces it, and the second erases the database. The
    // reply waits for the second, so that a majority has erased the database by then.
    if (!is_of_all) {
      waiter.sequence = std::max(first_, hard_state.position.sequence) + (is_flushing() ? 1U : 0U);
    }
  }
  if (!submission.is_read) {
    waiter.datacenters = submission.datacenters | own_datacenter();
    waiter.home = home_of(submission);
    if (waiter.datacenters != own_datacenter() && waiter.home && !submission.is_flush) {
      const Datacenters at_home = Datacenters{1} << context_.group.members[*waiter.home].datacenter;
      waiter.owes_receipt = waiter.datacenters == (own_datacenter() | at_home);
    }
    replicate(submission);
  } else {
    waiter.round = needs_round(submission) ? work_round_ : Round{};
    // The leader's store also holds uncommitted writes, which may yet be rolled back. The answer to
    // a read therefore waits for the commit of `sequence`, the last entry that may have written the
    // keys that it read. That number covers only the writes of this term, so the read also waits
    // for the term's first entry, whose commit commits all earlier terms.
    waiter.sequence =
        context_.tuning.has(Safeguard::ReadAfterCommit) ? std::max(sequence, first_) : Sequence();
  }
  return waiter;
}

void Leader::on_syncing(const StoreOperation& work) {
  for (const Job& job : work.jobs) {
    if (!job.submission.is_read) {
      replicate(job.submission);
    }
  }
}

void Leader::on_stored(StoreOperation& work) {
  assigned_ = context_.hard_state().position.sequence;
  const bool is_done = work.outcome == StoreOperation::Outcome::Done;
  if (!is_done && !work.jobs.empty() && work.jobs.front().entry.replies.empty()) {
    for (Job& job : std::views::reverse(work.jobs)) {
      queued_.push_front(std::move(job.submission));
    }
    return;
  }
  for (auto& [submission, entry] : work.jobs) {
    if (!is_done) {
      // The store has rejected every write, so the batch changed nothing and is answered like a
      // read. Its replies are valid only if this replica still leads, which a majority must
      // confirm.
      submission.is_read = true;
      work_round_ = tracker_.request_round();
      await(submission, assigned_, std::move(entry.replies));
    } else if (submission.id == SubmissionId{}) {
      if (submission.flush_scope != kAllDatabases) {
        replicate(submission);
      }
    } else {
      context_.counters.prepares += submission.is_read ? 0U : 1U;
      Waiter& waiter = await(submission, entry.position.sequence, std::move(entry.replies));
      waiter.home_answers = submission.confirms_term && context_.group.majority() <= 2 &&
                            submission.home == submission.id.coordinator &&
                            waiter.datacenters == own_datacenter() && !submission.is_flush;
      if (waiter.home_answers && waiter.home) {
        tracker_.announce_sync(*waiter.home);
      }
    }
  }
}

void Leader::on_position_request(MemberIndex from, const PositionRequest& request) {
  // A follower that has copied keys from this leader asks for the last log entry whose changes the
  // copies may contain. The reply counts the entries that the leader's store is still executing,
  // because a copied key may already reflect them.
  context_.send_ahead(from,
                      PositionReply{.term = request.term, .id = request.id, .assigned = assigned_});
}

/// Returns the last committed entry. As in Raft, an entry of an earlier term can still be replaced
/// although a majority has it, until that majority also has an entry of the current term. The
/// result is therefore 0 until a majority has the leader's own first entry.
Sequence Leader::committed() const {
  const Sequence stored = tracker_.confirmed();
  KVF_CHECK(stored <= context_.hard_state().position.sequence ||
            !context_.tuning.has(Safeguard::CountAfterSync));
  return stored >= first_ || !context_.tuning.has(Safeguard::CommitInOwnTerm) ? stored : Sequence();
}

/// Whether a majority has stored the entry in each datacenter that the client's consistency level
/// names. Such a client expects its write to survive the loss of the leader's datacenter.
bool Leader::is_stored(const Waiter& waiter) const {
  for (Datacenters rest = waiter.datacenters; rest != 0; rest &= rest - 1) {
    if (!tracker_.is_stored_in(static_cast<std::uint32_t>(std::countr_zero(rest)),
                               waiter.sequence)) {
      return false;
    }
  }
  return true;
}

bool Leader::is_at_home(const Waiter& waiter) const {
  return waiter.home && tracker_.of(*waiter.home).confirmed >= waiter.sequence;
}

/// Whether the answer should wait a little longer for the replica nearest to the client. The client
/// reads from that replica at DC_ONE, and expects to find its own write there.
bool Leader::awaits_home(const Waiter& waiter) const {
  return waiter.home && !is_at_home(waiter) && !is_flushing() && tracker_.keeps_up(*waiter.home) &&
         context_.now - waiter.began < context_.tuning.home_grace;
}

/// The rule for answering a client. A write needs its entry to be committed, so that every later
/// leader has it, and to be stored by a majority in each datacenter that the client named. A read
/// needs the entries that it saw to be committed, and a majority to have confirmed the leader's
/// term since the read arrived.
bool Leader::is_safe_to_answer(const Waiter& waiter, const Confirmed& confirmed) const {
  return waiter.sequence <= confirmed.sequence && waiter.round <= confirmed.round &&
         is_stored(waiter);
}

/// For a write that must also be stored in its coordinator's remote datacenter, tells the
/// coordinator with a Receipt message that the voters have committed it. The replicas in that
/// datacenter send the coordinator Receipts too once they have stored the write, so it can reply to
/// the client without waiting for the leader's Answer. The leader still sends the Answer later,
/// because Receipts may be lost, and a replica that is resynchronizing its keys sends none.
void Leader::try_receipt(Waiter& waiter, const Confirmed& confirmed) {
  if (waiter.sequence > confirmed.sequence || waiter.sequence <= context_.discarded ||
      !tracker_.is_stored_in(context_.group.ordering_datacenter, waiter.sequence)) {
    return;
  }
  KVF_CHECK(std::popcount(waiter.datacenters) == 2);
  waiter.owes_receipt = false;
  context_.outbox.send(waiter.id.coordinator, Receipt{waiter.id.number, context_.id()});
}

bool Leader::try_answer(Waiter& waiter, const Confirmed& confirmed) {
  if (!is_safe_to_answer(waiter, confirmed) || awaits_home(waiter)) {
    if (waiter.owes_receipt) {
      try_receipt(waiter, confirmed);
    }
    // The request cannot be answered yet. Drop it only if its coordinator has timed out.
    return waiter.began <= context_.given_up_before();
  }
  // No write is acknowledged before an entry of this term is committed.
  KVF_CHECK(!waiter.is_write() || confirmed.sequence >= first_ ||
            !context_.tuning.has(Safeguard::CommitInOwnTerm));
  // A coordinator that is also a follower reads the replies from the replicated entry, in
  // Follower::answer_own_clients(), and so needs no Answer. It gets one anyway while a FLUSHALL or
  // FLUSHDB is pending, because carrying out the flush may destroy the coordinator's Follower
  // object before that object has passed the replies on.
  const bool coordinator_has_replies = waiter.home_answers && is_at_home(waiter) && !is_flushing();
  if (waiter.is_write() && waiter.sequence <= context_.discarded) {
    // Some voter may not have stored this write, because it already had a newer write of the key
    // that bypassed the log.
    answer(waiter.id, Answer::Kind::Unknown);
  } else if (!coordinator_has_replies) {
    answer(waiter.id, waiter.kind, std::move(waiter.replies));
  }
  return true;
}

void Leader::answer_waiters() {
  if (waiters_.empty()) {
    return;
  }
  const Confirmed confirmed{.sequence = committed(), .round = tracker_.confirmed_round()};
  std::erase_if(waiters_, [&](Waiter& waiter) {
    const bool is_finished = try_answer(waiter, confirmed);
    return is_finished && open_.erase(waiter.id) != 0;
  });
}

/// A FLUSHALL or FLUSHDB may erase keys only after its log entry is committed. Every later leader
/// then has the entry, and holds all requests until the keys are erased. If an uncommitted flush
/// began to erase keys, the other voters could elect a leader that lacks the entry, and the flush
/// would erase the writes that this new leader accepts.
bool Leader::has_decided_flush() const {
  if (!is_flushing() || !has_begun()) {
    return false;
  }
  return committed() == context_.hard_state().position.sequence ||
         !context_.tuning.has(Safeguard::FlushAfterCommit);
}

bool Leader::is_busy() const {
  for (MemberIndex index = 0; index < context_.group.members.size(); ++index) {
    // A voter that leaves the log before its end must copy from the next log's leader, and counts
    // for no commit meanwhile. The leader therefore also waits for a voter with a slow disk.
    const FollowerProgress& follower = tracker_.of(index);
    const bool is_awaited = tracker_.keeps_up(index) ||
                            (context_.group.is_voter(index) && follower.confirms &&
                             context_.now - follower.heard_at <= context_.silence_max(index));
    if (index != context_.self && is_awaited && follower.confirmed < assigned_) {
      return true;
    }
  }
  return !open_.empty();
}

std::optional<MemberIndex> Leader::find_successor(bool is_leaving) const {
  const Tuning& tuning = context_.tuning;
  const MemberIndex preferred_end = tuning.balances_leaders ? context_.self : MemberIndex();
  for (MemberIndex index = 0;
       index < (is_leaving ? MemberIndex(context_.group.members.size()) : preferred_end); ++index) {
    const base::Millis delay =
        is_leaving ? base::Millis(0) : context_.returns.delay_of(index, context_.now, tuning);
    const auto& fit_since = tracker_.of(index).fit_since;
    if (context_.group.is_voter(index) && fit_since && context_.now - *fit_since >= delay) {
      return index;
    }
  }
  return std::nullopt;
}

void Leader::step_pause() {
  const base::SteadyTime now = context_.now;
  if (!pause_ && now >= next_pause_at_ && !context_.is_closed) {
    if (const std::optional<MemberIndex> successor = find_successor(!context_.may_lead)) {
      pause_ = Pause{.successor = *successor, .end = now + context_.tuning.pause_max};
    }
  }
  if (pause_ && now >= pause_->end) {
    next_pause_at_ = now + (context_.tuning.pause_max * kWorkPerPause);
    pause_.reset();
    return;
  }
  if (!pause_ || pause_->has_transferred_leadership ||
      tracker_.of(pause_->successor).confirmed != assigned_) {
    return;
  }
  // The leader has paused new requests in order to transfer its leadership. Before the transfer it
  // waits, for up to half of that pause, until it has answered the requests that it has accepted.
  // Unanswered requests would be resent to the successor, which may no longer have the log entries
  // that show whether they have run, and would then report an unknown outcome.
  const bool is_syncing = assigned_ != context_.hard_state().position.sequence;
  if ((waiters_.empty() && !is_syncing) || pause_->end - now <= context_.tuning.pause_max / 2) {
    pause_->has_transferred_leadership = true;
    ++context_.counters.leader_handovers;
    if (context_.may_lead) {
      context_.returns.on_returned(pause_->successor, now, context_.tuning);
    }
    context_.send_ahead(pause_->successor, LeaderTransfer{.term = context_.hard_state().term});
  }
}

/// Returns for how long the store has been stalled since `began`. Time for which the node has
/// declared itself busy does not count, because work that is known to be slow is no sign of a hang.
base::SteadyTime::duration Leader::stall_since(base::SteadyTime began) const {
  return context_.now - std::max(began, context_.outbox.timeouts().busy_until(context_.id()));
}

bool Leader::is_dispensable(base::Millis duration) const {
  std::size_t fit = 0;
  for (MemberIndex index = 0; index < context_.group.members.size(); ++index) {
    fit += tracker_.can_take_over(index, duration) ? 1U : 0U;
  }
  return fit >= context_.group.majority();
}

/// Returns since when the range has been waiting for the leader's store, or nothing if it is not
/// waiting. The range waits while the store runs an operation, or reads keys for a follower that a
/// commit depends on.
std::optional<base::SteadyTime> Leader::store_awaited_since() const {
  if (!context_.journal.is_idle()) {
    return context_.journal.began_at();
  }
  return waits_for_fetch() ? tracker_.latest_open_fetch() : std::nullopt;
}

/// If the leader's store hangs, offers the leadership to each follower in turn, and returns true
/// once the leader must step down regardless. Only a follower with a fast disk accepts the offer,
/// so a ring whose disks are all slow keeps its leader.
bool Leader::yields_to_stall() {
  const std::optional<base::SteadyTime> began = store_awaited_since();
  const Tuning& tuning = context_.tuning;
  if (!began || stall_since(*began) < tuning.stall_timeout ||
      !is_dispensable(tuning.stall_timeout)) {
    return false;
  }
  const std::size_t members = context_.group.members.size();
  for (std::size_t tried = 0; tried < members && context_.now >= next_offer_at_; ++tried) {
    const MemberIndex index = std::exchange(next_offered_, (next_offered_ + 1) % members);
    // Offer the leadership only to a follower that has every committed entry. Any other follower
    // would depose this leader, and then lose the election.
    if (tracker_.can_take_over(index, {}) && tracker_.of(index).confirmed >= committed()) {
      next_offer_at_ = context_.now + tuning.election_timeout;
      context_.send_ahead(index, LeaderTransfer{.term = context_.hard_state().term});
    }
  }
  return stall_since(*began) >= tuning.stall_timeout * kStallsMax;
}

bool Leader::step() {
  step_pause();
  queue_end_of_flush();
  execute_queued();
  const Sequence last = committed();
  if (!has_begun() &&
      stall_since(elected_at_) >
          (context_.tuning.stall_timeout * kStallsBeforeFirstEntryMax) + context_.save_time()) {
    return false;
  }
  // A follower accepts entries from this leader only after a heartbeat has shown that the leader's
  // log ends in the present term. Delay the first heartbeat, by at most one heartbeat interval,
  // until the leader has stored the term's empty first entry.
  if (has_begun() || context_.now - elected_at_ >= context_.tuning.heartbeat_interval) {
    tracker_.step(last);
  }
  answer_waiters();
  if (pause_) {
    step_pause();
  }
  Tail& tail = context_.journal.tail();
  tail.release(tracker_.stable(), context_.given_up_before());
  // Free the oldest in-memory entries beyond `tail_bytes_max`, with two exceptions. Uncommitted
  // entries always stay, because the followers still need them. Entries that a live follower lacks
  // stay up to the higher limit `kept_bytes_max`. A follower falls behind while it fetches a large
  // value from the leader, and if the entries that it missed were freed, it would have to restart
  // its resynchronization again and again.
  const Tuning& tuning = context_.tuning;
  if (context_.now - elected_at_ > tuning.kept_silence_max ||
      !awaits_position(context_, tracker_)) {
    tail.trim(tuning.tail_bytes_max, std::min(last, tracker_.stored_by_live()));
  }
  tail.trim(std::max(tuning.tail_bytes_max, tuning.kept_bytes_max), last);
  // A leader without a majority can commit nothing. It steps down, and the coordinators retry.
  return tracker_.has_majority() && !yields_to_stall();
}

}  // namespace kvferry::convergence::log
