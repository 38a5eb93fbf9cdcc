#include "convergence/log/replica.h"

#include <utility>
#include <variant>

#include "base/check.h"

namespace kvferry::convergence::log {
namespace {

Marks with_seats(Marks marks, const Group& group) {
  marks.incarnations.resize(group.members.size());
  return marks;
}

}  // namespace

Replica::Replica(ReplicaSetup setup, Storage& storage, Outbox& outbox, const Now& now)
    : context_{.group = setup.group,
               .self = setup.self,
               .tuning = setup.tuning,
               .outbox = outbox,
               .journal = Journal(storage, with_seats(std::move(setup.marks), setup.group)),
               .random = setup.seed,
               .now = now},
      registrar_(context_),
      elector_(context_) {}

LeaderNews Replica::news() const {
  if (leader_) {
    return leader_->news();
  }
  return follower_ ? follower_->news() : LeaderNews{.position = {marks().term, 0}};
}

Term Replica::confirmed_term() const {
  const bool confirms =
      follower_ && follower_->is_in_step() && context_.group.is_voter(context_.self);
  return confirms ? marks().term : 0;
}

std::vector<Sequence> Replica::lags() const {
  std::vector<Sequence> lags;
  for (Seat seat = 0; leader_ && seat < context_.group.members.size(); ++seat) {
    const Sequence last = marks().position.sequence;
    lags.push_back(seat == context_.self ? 0 : last - leader_->feeds().of(seat).confirmed);
  }
  return lags;
}

bool Replica::observe(Term term) {
  if (term > marks().term) {
    context_.journal.edit().term = term;
    context_.journal.edit().voted_for = 0;
    drop_roles();
  }
  return term == marks().term;
}

void Replica::drop_roles() {
  const std::vector<Submission> held = leader_ ? leader_->take_held() : std::vector<Submission>();
  leader_.reset();
  follower_.reset();
  for (const Submission& submission : held) {
    refuse(submission);
  }
}

void Replica::refuse(const Submission& submission) {
  context_.outbox.send(
      submission.id.coordinator,
      Answer{.number = submission.id.number, .kind = Answer::Kind::Refused, .news = news()});
}

void Replica::on_message(NodeId from, Message message, const Now& now) {
  context_.now = now;
  const std::optional<Seat> seat = context_.group.find(from);
  const bool is_lost = marks().standing == Standing::Lost;
  if (auto* const submission = std::get_if<Submission>(&message)) {
    if (leader_ && submission->term == marks().term) {
      leader_->on_submission(std::move(*submission));
    } else {
      refuse(*submission);
    }
  } else if (std::holds_alternative<LeaderRequest>(message)) {
    context_.outbox.send(from, news());
  } else if (seat && *seat != context_.self &&
             (!is_lost || std::holds_alternative<TermReply>(message))) {
    const auto take = [this, member = *seat](auto& body) {
      if constexpr (requires { body.incarnations; }) {
        registrar_.learn(body.incarnations);
      }
      this->handle(member, body);
    };
    std::visit(take, message);
  }
}

template <typename Body>
void Replica::handle(Seat from, Body& body) {
  if constexpr (requires { follower_->on_message(std::move(body)); }) {
    if (!observe(body.term)) {
      context_.send(from, Progress{.term = marks().term});
    } else if (!leader_ && context_.group.is_voter(from)) {
      if (!follower_) {
        follower_.emplace(context_, from);
      }
      elector_.on_leader_heard();
      follower_->on_message(std::move(body));
    }
  } else if constexpr (requires { elector_.on_message(from, body); }) {
    elector_.on_message(from, body);
  }
}

void Replica::handle(Seat from, Progress progress) {
  if (observe(progress.term) && leader_) {
    leader_->on_progress(from, progress);
  }
}

void Replica::handle(Seat from, PositionRequest request) {
  if (observe(request.term) && leader_) {
    leader_->on_position_request(from, request);
  }
}

void Replica::handle(Seat /*from*/, Handover handover) {
  if (observe(handover.term) && follower_ && follower_->is_in_step() && context_.may_lead) {
    drop_roles();
    elector_.campaign_now();
  }
}

void Replica::handle(Seat from, VoteRequest& request) {
  if (!request.is_trial) {
    observe(request.term);
  }
  elector_.on_message(from, request);
}

void Replica::handle(Seat from, Vote& vote) {
  if (!vote.is_granted) {
    observe(vote.term);
  }
  elector_.on_message(from, vote);
}

void Replica::on_stored(StorageResult result) {
  const Ticket ticket = context_.journal.on_stored(result);
  if (leader_) {
    leader_->on_stored(ticket, std::move(result));
  } else if (follower_) {
    follower_->on_stored(ticket, result);
  }
}

void Replica::on_copied(bool is_done) {
  context_.journal.on_copied();
  if (follower_) {
    follower_->on_copied(is_done);
  }
}

void Replica::on_node_down(NodeId node, const Now& now) {
  context_.now = now;
  if (follower_ && context_.group.members[follower_->leader()].id == node) {
    drop_roles();
    elector_.on_leader_lost();
  }
}

void Replica::step(const Now& now) {
  context_.now = now;
  if (leader_) {
    elector_.on_leader_heard();
  }
  registrar_.step();
  const Term term = marks().term;
  const bool has_won = elector_.step();
  if (marks().term != term) {
    drop_roles();
  }
  if (has_won) {
    KVF_CHECK(marks().standing == Standing::Current && !follower_);
    ++context_.counters.elections_won;
    leader_.emplace(context_);
    context_.outbox.send(context_.id(), news());
  }
  if (leader_ && !leader_->step()) {
    drop_roles();
  }
  if (follower_) {
    follower_->step();
  }
}

}  // namespace kvferry::convergence::log
