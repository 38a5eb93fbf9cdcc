#include "convergence/log/submitter.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {

Submitter::Submitter(Group group, const Tuning& tuning, Outbox& outbox, const SubmissionId& first)
    : group_(std::move(group)), tuning_(tuning), outbox_(outbox), next_(first) {}

void Submitter::submit(Batch batch, base::Callback<void(Outcome&&)> done, const Now& now) {
  open_.try_emplace(next_.number, Open{.message = Submission{.id = next_,
                                                             .datacenters = batch.datacenters,
                                                             .is_read = batch.is_read,
                                                             .requests = std::move(batch.requests)},
                                       .done = std::move(done),
                                       .began = now.steady});
  ++next_.number;
}

void Submitter::on_news(const LeaderNews& news) {
  // A later term without a leader proves nothing: its only candidate may die before it asks anyone.
  if (news.leader != 0 && news.position.term >= news_.position.term) {
    news_ = {.leader = news.leader, .position = std::max(news_.position, news.position)};
  }
}

void Submitter::on_answer(Answer answer) {
  on_news(answer.news);
  const auto found = open_.find(answer.number);
  if (found == open_.end() || found->second.attempts == 0) {
    return;
  }
  Open& open = found->second;
  if (answer.kind == Answer::Kind::Done) {
    finish(found, {.kind = Outcome::Kind::Done, .replies = std::move(answer.replies)});
    return;
  }
  --open.attempts;
  if (answer.kind == Answer::Kind::TooOld && open.attempts != 0) {
    finish(found, {.kind = Outcome::Kind::Unknown});
  } else if (answer.kind == Answer::Kind::TooOld) {
    open.resend_at = {};
  } else if (answer.news.leader == 0 && answer.news.position.term >= news_.position.term) {
    news_.leader = 0;
  }
}

void Submitter::finish(OpenMap::iterator open, Outcome outcome) {
  auto node = open_.extract(open);
  node.mapped().done(std::move(outcome));
}

void Submitter::send(Open& open, const Now& now, Term confirmed_term) {
  auto& submission = std::get<Submission>(open.message);
  if (submission.term == news_.position.term && now.steady < open.resend_at) {
    return;
  }
  submission.term = news_.position.term;
  submission.confirms_term = confirmed_term == submission.term;
  if (open.attempts++ == 0) {
    submission.after = news_.position;
  }
  open.resend_at = now.steady + tuning_.resubmit_interval;
  outbox_.send(news_.leader, open.message);
}

void Submitter::step(const Now& now, Term confirmed_term) {
  bool is_late = false;
  for (auto next = open_.begin(); next != open_.end();) {
    const auto current = next++;
    Open& open = current->second;
    const auto age = now.steady - open.began;
    if (age >= tuning_.submission_timeout) {
      const bool may_run = open.attempts != 0 && !std::get<Submission>(open.message).is_read;
      finish(current, {.kind = may_run ? Outcome::Kind::Unknown : Outcome::Kind::NotExecuted});
      continue;
    }
    is_late = is_late || news_.leader == 0 || age >= tuning_.heartbeat_interval;
    if (news_.leader != 0) {
      send(open, now, confirmed_term);
    }
  }
  if (is_late && now.steady >= ask_at_) {
    ask_at_ = now.steady + tuning_.repeat_interval;
    for (Seat seat = 0; seat < group_.members.size(); ++seat) {
      if (group_.is_voter(seat)) {
        outbox_.send(group_.members[seat].id, LeaderRequest{});
      }
    }
  }
}

}  // namespace kvferry::convergence::log
