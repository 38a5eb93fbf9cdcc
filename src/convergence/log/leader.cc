#include "convergence/log/leader.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {
namespace {

/// After a pause that has run out, writes flow for this many times its length.
constexpr int kWorkPerPause = 4;

}  // namespace

Leader::Leader(Context& context)
    : context_(context),
      feeds_(context),
      first_(context.marks().position.sequence + 1),
      copy_pause_(context.tuning.pause_min) {
  context_.journal.execute({}, {}, context_.now.unix_ms);
}

LeaderNews Leader::news() const {
  return {.leader = context_.id(), .position = context_.marks().position};
}

void Leader::answer(const SubmissionId& id, Answer::Kind kind, std::string replies) {
  context_.outbox.send(
      id.coordinator,
      Answer{.number = id.number, .kind = kind, .news = news(), .replies = std::move(replies)});
}

bool Leader::is_overloaded() const {
  const std::size_t unanswered =
      held_.size() + executing_.size() + executed_.size() + awaiting_datacenters_.size();
  return unanswered >= context_.tuning.unanswered_max ||
         context_.journal.tail().bytes_after(std::max(committed(), first_)) >
             std::max(context_.tuning.tail_bytes_max, context_.tuning.window_bytes_max);
}

void Leader::on_submission(Submission submission) {
  if (is_overloaded()) {
    answer(submission.id, Answer::Kind::Refused);
  } else if (submission.is_read) {
    accept_read(submission);
  } else if (pause_) {
    held_.push_back(std::move(submission));
  } else {
    accept_write(submission);
  }
}

void Leader::accept_read(const Submission& submission) {
  const Tuning& tuning = context_.tuning;
  const std::size_t confirmations = submission.confirms_term ? 2 : 1;
  const bool needs_round =
      confirmations < context_.group.majority() && tuning.has(Safeguard::ReadRound);
  executing_.push_back(
      {.id = submission.id,
       .ticket = context_.journal.read(submission.requests),
       .sequence = tuning.has(Safeguard::ReadAfterCommit) ? context_.marks().position.sequence : 0,
       .round = needs_round ? feeds_.request_round() : 0});
}

void Leader::accept_write(const Submission& submission) {
  const Tail& tail = context_.journal.tail();
  const Datacenters others =
      submission.datacenters & ~(Datacenters{1} << context_.group.ordering_datacenter);
  if (open_writes_.contains(submission.id)) {
    return;
  }
  Waiter waiter{.id = submission.id, .datacenters = others, .began = context_.now.steady};
  if (const Entry* const entry = tail.find(submission.id);
      entry != nullptr && context_.tuning.has(Safeguard::StoredReplies)) {
    ++context_.counters.stored_replies;
    waiter.sequence = entry->position.sequence;
    waiter.replies = entry->replies;
    await_commit(std::move(waiter));
  } else if (tail.base() > submission.after && context_.tuning.has(Safeguard::RetryWithinTail)) {
    answer(submission.id, Answer::Kind::TooOld);
    return;
  } else {
    waiter.ticket = context_.journal.execute(
        {.submission = submission.id, .needs_other_datacenters = others != 0}, submission.requests,
        context_.now.unix_ms);
    waiter.sequence = context_.marks().position.sequence;
    executing_.push_back(std::move(waiter));
  }
  open_writes_.insert(submission.id);
}

void Leader::await_commit(Waiter waiter) {
  if (waiter.datacenters == 0) {
    executed_.push_back(std::move(waiter));
  } else {
    awaiting_datacenters_.push_back(std::move(waiter));
  }
}

void Leader::on_stored(Ticket ticket, StorageResult&& result) {
  if (!executing_.empty() && executing_.front().ticket == ticket) {
    Waiter& waiter = executing_.front();
    waiter.replies = std::move(result.replies);
    await_commit(std::move(waiter));
    executing_.pop_front();
  }
}

void Leader::on_position_request(Seat from, const PositionRequest& request) {
  if (request.wants_pause && !pause_ && context_.now.steady >= next_pause_at_) {
    ++context_.counters.copy_pauses;
    pause_ = Pause{.follower = from, .end = context_.now.steady + copy_pause_};
  }
  context_.send(from, PositionReply{.term = request.term,
                                    .id = request.id,
                                    .executed = context_.journal.tail().last(),
                                    .assigned = context_.marks().position.sequence,
                                    .time = context_.marks().time});
}

/// An entry of an earlier term can still be replaced although a majority has it, until an entry of
/// this term follows it there.
Sequence Leader::committed() const {
  const Sequence stored = feeds_.stored_in(context_.group.ordering_datacenter);
  return stored >= first_ || !context_.tuning.has(Safeguard::CommitInOwnTerm) ? stored : 0;
}

bool Leader::is_safe(const Waiter& waiter) const {
  const auto lacks_it = [&](const Member& member) {
    return ((waiter.datacenters >> member.datacenter) & 1U) != 0 &&
           feeds_.stored_in(member.datacenter) < waiter.sequence;
  };
  return waiter.sequence <= committed() && waiter.round <= feeds_.confirmed_round() &&
         std::ranges::none_of(context_.group.members, lacks_it);
}

void Leader::answer_waiter(Waiter& waiter) {
  open_writes_.erase(waiter.id);
  answer(waiter.id, Answer::Kind::Done, std::move(waiter.replies));
}

void Leader::answer_safe() {
  for (; !executed_.empty() && is_safe(executed_.front()); executed_.pop_front()) {
    answer_waiter(executed_.front());
  }
  for (Waiter& waiter : std::exchange(awaiting_datacenters_, {})) {
    if (is_safe(waiter)) {
      answer_waiter(waiter);
    } else if (context_.now.steady - waiter.began < context_.tuning.submission_timeout) {
      awaiting_datacenters_.push_back(std::move(waiter));
    } else {
      open_writes_.erase(waiter.id);  // Its coordinator has given up.
    }
  }
}

std::optional<Seat> Leader::find_successor() const {
  const bool is_leaving = !context_.may_lead;
  const base::Millis delay = is_leaving ? base::Millis(0) : context_.tuning.handover_delay;
  for (Seat seat = 0; seat < (is_leaving ? context_.group.members.size() : context_.self); ++seat) {
    const auto& fit_since = feeds_.of(seat).fit_since;
    if (context_.group.is_voter(seat) && fit_since && context_.now.steady - *fit_since >= delay) {
      return seat;
    }
  }
  return std::nullopt;
}

void Leader::step_pause() {
  const base::SteadyTime now = context_.now.steady;
  const Tuning& tuning = context_.tuning;
  if (!pause_ && now >= next_pause_at_) {
    if (const std::optional<Seat> successor = find_successor()) {
      pause_ = Pause{.follower = *successor, .end = now + tuning.pause_min, .is_handover = true};
    }
  }
  if (!pause_) {
    return;
  }
  const bool has_all = feeds_.of(pause_->follower).confirmed == context_.marks().position.sequence;
  if (now >= pause_->end || (has_all && !pause_->is_handover)) {
    const bool has_run_out = now >= pause_->end;
    next_pause_at_ = has_run_out ? now + (copy_pause_ * kWorkPerPause) : now;
    if (!pause_->is_handover) {
      copy_pause_ = has_run_out ? std::min(2 * copy_pause_, tuning.pause_max) : tuning.pause_min;
    }
    pause_.reset();
    for (const Submission& submission : take_held()) {
      accept_write(submission);
    }
  } else if (has_all && !std::exchange(pause_->has_handed_over, true)) {
    ++context_.counters.handovers;
    context_.send(pause_->follower, Handover{.term = context_.marks().term});
  }
}

bool Leader::step() {
  answer_safe();
  step_pause();
  feeds_.step();
  context_.journal.tail().trim(context_.tuning.tail_bytes_max, committed());
  return feeds_.has_majority();
}

}  // namespace kvferry::convergence::log
