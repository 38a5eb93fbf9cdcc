#include "ring/log/leader.h"

#include <algorithm>
#include <bit>
#include <ranges>
#include <utility>

namespace kvferry::convergence::log {

namespace {

/// After a handover has failed, requests flow for this many times the length of its pause.
constexpr int kWorkPerPause = 4;
/// A leader steps down if its store has not taken the first entry within this many stall timeouts.
constexpr int kStallsBeforeFirstEntryMax = 4;

}  // namespace

Leader::Leader(Context& context)
    : context_(context),
      tracker_(context),
      elected_at_(context.now),
      first_(context.hard_state().position.sequence + 1),
      queued_(1) {}

LeaderNews Leader::news() const {
  return {.leader = context_.id(),
          .position = {context_.hard_state().term, context_.hard_state().position.sequence}};
}

void Leader::answer(const SubmissionId& id, Answer::Kind kind, std::string replies) {
  context_.outbox.send(
      id.coordinator,
      Answer{.number = id.number, .kind = kind, .news = news(), .replies = std::move(replies)});
}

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
  if (open_.contains(submission.id) || submission.id == SubmissionId{}) {
    return;
  }
  if (entry != nullptr && tuning.has(Safeguard::StoredReplies)) {
    ++context_.counters.stored_replies;
    open_.insert(submission.id);
    await(submission, entry->position.sequence, entry->replies);
  } else if (context_.is_closed || open_.size() >= tuning.unanswered_max) {
    answer(submission.id, Answer::Kind::Refused);
  } else if (!submission.is_read && tail.base() > submission.after &&
             tuning.has(Safeguard::RetryWithinTail)) {
    answer(submission.id, Answer::Kind::TooOld);
  } else {
    open_.insert(submission.id);
    queued_.push_back(std::move(submission));
  }
}

bool Leader::needs_round(const Submission& submission) const {
  return (submission.confirms_term ? 2U : 1U) < context_.group.majority() &&
         context_.tuning.has(Safeguard::ReadRound);
}

void Leader::execute_queued() {
  Journal& journal = context_.journal;
  const Tuning& tuning = context_.tuning;
  if (queued_.empty() || pause_ || !journal.is_ready(context_.now, tuning) ||
      journal.tail().bytes_after(std::max(committed(), first_)) > tuning.window_bytes_max) {
    return;
  }
  assigned_ = context_.hard_state().position.sequence;
  for (std::size_t bytes = 0; !queued_.empty() && bytes < tuning.work_bytes_max;
       queued_.pop_front()) {
    Submission& submission = queued_.front();
    if (submission.has_watched_keys && assigned_ != context_.hard_state().position.sequence) {
      break;
    }
    bytes += submission.requests.size();
    if (!submission.is_read) {
      ++assigned_;
    } else if (needs_round(submission)) {
      work_round_ = tracker_.request_round();
    }
    Entry entry{.position = {context_.hard_state().term, assigned_},
                .submission = submission.id,
                .needs_other_datacenters = (submission.datacenters & ~own_datacenter()) != 0};
    journal.work().jobs.push_back({std::move(submission), std::move(entry)});
  }
  journal.begin(context_.now);
}

Leader::Waiter& Leader::await(const Submission& submission, Sequence sequence,
                              std::string replies) {
  Waiter& waiter = waiters_.emplace_back(Waiter{.id = submission.id,
                                                .sequence = sequence,
                                                .replies = std::move(replies),
                                                .began = context_.now});
  if (!submission.is_read) {
    waiter.datacenters = submission.datacenters | own_datacenter();
    waiter.home =
        submission.home == context_.id() ? std::nullopt : context_.group.find(submission.home);
    tracker_.await(assigned_, waiter.home,
                   submission.is_bulk && waiter.datacenters == own_datacenter());
  } else {
    waiter.round = needs_round(submission) ? work_round_ : Round{};
    waiter.sequence = context_.tuning.has(Safeguard::ReadAfterCommit) ? sequence : 0;
  }
  return waiter;
}

void Leader::on_stored(Work& work) {
  assigned_ = context_.hard_state().position.sequence;
  const bool is_done = work.outcome == Work::Outcome::Done;
  if (!is_done && !work.jobs.empty() && work.jobs.front().entry.replies.empty()) {
    for (Job& job : std::views::reverse(work.jobs)) {
      queued_.push_front(std::move(job.submission));
    }
    return;
  }
  for (auto& [submission, entry] : work.jobs) {
    if (!is_done) {
      // The store has refused each write, which makes the submission a read.
      submission.is_read = true;
      work_round_ = tracker_.request_round();
      await(submission, assigned_, std::move(entry.replies));
    } else if (submission.id != SubmissionId{}) {
      context_.counters.prepares += submission.is_read ? 0U : 1U;
      Waiter& waiter = await(submission, entry.position.sequence, std::move(entry.replies));
      waiter.home_answers = submission.confirms_term && context_.group.majority() <= 2 &&
                            submission.home == submission.id.coordinator &&
                            waiter.datacenters == own_datacenter();
    }
  }
}

void Leader::on_position_request(MemberIndex from, const PositionRequest& request) {
  context_.send(from, PositionReply{.term = request.term, .id = request.id, .assigned = assigned_});
}

/// An entry of an earlier term can still be replaced although a majority has it, until an entry of
/// this term follows it there.
Sequence Leader::committed() const {
  const Sequence stored = tracker_.confirmed();
  return stored >= first_ || !context_.tuning.has(Safeguard::CommitInOwnTerm) ? stored : 0;
}

bool Leader::is_stored(const Waiter& waiter) const {
  for (Datacenters rest = waiter.datacenters; rest != 0; rest &= rest - 1) {
    if (!tracker_.is_stored_in(static_cast<std::uint32_t>(std::countr_zero(rest)),
                               waiter.sequence)) {
      return false;
    }
  }
  return true;
}

void Leader::answer_safe() {
  if (waiters_.empty()) {
    return;
  }
  const Sequence last = committed();
  const Round round = tracker_.confirmed_round();
  std::erase_if(waiters_, [&](Waiter& waiter) {
    const auto age = context_.now - waiter.began;
    const bool is_at_home = waiter.home && tracker_.of(*waiter.home).confirmed >= waiter.sequence;
    const bool awaits_home = waiter.home && !is_at_home && tracker_.keeps_up(*waiter.home) &&
                             age < context_.tuning.home_grace;
    const bool is_safe =
        waiter.sequence <= last && waiter.round <= round && !awaits_home && is_stored(waiter);
    const bool is_write = waiter.datacenters != 0;
    if (is_safe && is_write && waiter.sequence <= context_.discarded) {
      answer(waiter.id, Answer::Kind::Unknown);
    } else if (is_safe && !(is_at_home && waiter.home_answers)) {
      answer(waiter.id, Answer::Kind::Done, std::move(waiter.replies));
    }
    return (is_safe || age >= context_.tuning.submission_timeout) && open_.erase(waiter.id) != 0;
  });
}

bool Leader::is_busy() const {
  for (MemberIndex index = 0; index < context_.group.members.size(); ++index) {
    if (index != context_.self && tracker_.keeps_up(index) &&
        tracker_.of(index).confirmed < assigned_) {
      return true;
    }
  }
  return !open_.empty();
}

std::optional<MemberIndex> Leader::find_successor(bool is_leaving) const {
  const base::Millis delay = is_leaving ? base::Millis(0) : context_.tuning.handover_delay;
  for (MemberIndex index = 0; index < (is_leaving ? context_.group.members.size() : context_.self);
       ++index) {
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
  // An answer from this leader does not depend on how far the successor's tail reaches back.
  if (pause_ && tracker_.of(pause_->successor).confirmed == assigned_ &&
      (waiters_.empty() || pause_->end - now <= context_.tuning.pause_max / 2) &&
      !std::exchange(pause_->has_handed_over, true)) {
    ++context_.counters.leader_handovers;
    context_.send(pause_->successor, Handover{.term = context_.hard_state().term});
  }
}

/// A slow command stalls the next leader too, but that one then lacks a majority without itself.
bool Leader::yields_to_stall() {
  const Journal& journal = context_.journal;
  if (journal.is_idle() || context_.now - journal.began_at() < context_.tuning.stall_timeout) {
    return false;
  }
  std::size_t fit = 0;
  for (MemberIndex index = 0; index < context_.group.members.size(); ++index) {
    const auto& fit_since = tracker_.of(index).fit_since;
    fit += context_.group.is_voter(index) && fit_since && *fit_since < journal.began_at() ? 1U : 0U;
  }
  const std::optional<MemberIndex> successor = find_successor(true);
  if (successor && fit >= context_.group.majority()) {
    context_.send(*successor, Handover{.term = context_.hard_state().term});
    return true;
  }
  return false;
}

bool Leader::step() {
  step_pause();
  execute_queued();
  const Sequence last = committed();
  const bool has_begun = context_.hard_state().position.sequence >= first_;
  if (!has_begun &&
      context_.now - elected_at_ > context_.tuning.stall_timeout * kStallsBeforeFirstEntryMax) {
    return false;
  }
  // Followers can join only with a heartbeat that names an entry of this term.
  if (has_begun || context_.now - elected_at_ >= context_.tuning.heartbeat_interval) {
    tracker_.step(last);
  }
  answer_safe();
  if (pause_) {
    step_pause();
  }
  Tail& tail = context_.journal.tail();
  tail.release(tracker_.stable(), context_.now - context_.tuning.submission_timeout);
  tail.trim(context_.tuning.tail_bytes_max, last);
  return tracker_.has_majority() && !yields_to_stall();
}

}  // namespace kvferry::convergence::log
