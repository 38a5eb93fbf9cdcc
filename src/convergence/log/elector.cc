#include "convergence/log/elector.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {

Elector::Elector(Context& context) : context_(context), replies_(context.group.members.size()) {
  restart_timer(context_.tuning.election_stagger);
  if (context_.marks().standing == Standing::Lost) {
    renew_incarnation(incarnation());
  }
}

/// The random half keeps the replies to an earlier attempt from counting for this one.
void Elector::renew_incarnation(std::uint64_t above) {
  constexpr unsigned kRandomBits = 32;
  context_.journal.edit().incarnations[context_.self] =
      (((above >> kRandomBits) + 1) << kRandomBits) | context_.draw();
  std::ranges::fill(replies_, std::nullopt);
  repeat_at_ = {};
}

void Elector::restart_timer(base::Millis least) {
  const base::Millis stagger = context_.tuning.election_stagger;
  campaign_at_ = context_.now.steady + least + base::Millis(context_.draw() % stagger.count()) / 2;
  for (Seat seat = 0; seat < context_.self; ++seat) {
    campaign_at_ += context_.group.is_voter(seat) ? stagger : base::Millis(0);
  }
}

void Elector::on_leader_heard() {
  stage_ = Stage::Idle;
  leader_heard_at_ = context_.now.steady;
  restart_timer(context_.tuning.election_timeout);
}

void Elector::on_leader_lost() {
  leader_heard_at_.reset();
  restart_timer({});
}

bool Elector::is_witness() const {
  return context_.marks().standing < Standing::Emptied ||
         !context_.tuning.has(Safeguard::Witnesses);
}

bool Elector::can_lead() const {
  return context_.marks().standing == Standing::Current && context_.group.is_voter(context_.self);
}

void Elector::campaign_now() {
  if (can_lead()) {
    begin(Stage::Election);
  }
}

void Elector::begin(Stage stage) {
  stage_ = stage;
  term_ = context_.marks().term + 1;
  own_vote_ = 0;
  if (stage == Stage::Election) {
    context_.journal.edit().term = term_;
    context_.journal.edit().voted_for = context_.id();
    own_vote_ = context_.journal.save();
  }
  std::ranges::fill(replies_, std::nullopt);
  replies_[context_.self] = Reply{.incarnation = incarnation()};
  repeat_at_ = {};
  restart_timer(context_.tuning.election_timeout);
}

void Elector::promise(Seat to, Message message) {
  promises_.push_back({context_.journal.save(), to, std::move(message)});
}

void Elector::on_message(Seat from, const VoteRequest& request) {
  const Marks& marks = context_.marks();
  const Tuning& tuning = context_.tuning;
  const NodeId candidate = context_.group.members[from].id;
  Vote vote{.term = std::max(request.term, marks.term),
            .is_trial = request.is_trial,
            .is_witness = is_witness(),
            .incarnations = marks.incarnations};
  if (request.term + (request.is_trial ? 0 : 1) <= marks.term) {
    context_.send(from, vote);
    return;
  }
  const bool has_leader =
      leader_heard_at_ &&
      context_.now.steady - *leader_heard_at_ < tuning.election_timeout - tuning.heartbeat_interval;
  const bool is_free = request.is_trial ? !has_leader
                                        : marks.voted_for == 0 || marks.voted_for == candidate ||
                                              !tuning.has(Safeguard::OneVotePerTerm);
  if (!is_free || (request.position < marks.position && tuning.has(Safeguard::PositionCheck))) {
    return;
  }
  if (!request.is_trial) {
    context_.journal.edit().voted_for = candidate;
    restart_timer(tuning.election_timeout);
  }
  vote.is_granted = true;
  promise(from, std::move(vote));
}

void Elector::on_message(Seat from, const Vote& vote) {
  context_.journal.learn(vote.incarnations);
  const bool is_for_this_campaign =
      vote.term == term_ && stage_ == (vote.is_trial ? Stage::Trial : Stage::Election);
  if (vote.is_granted && is_for_this_campaign) {
    replies_[from] = Reply{.incarnation = vote.incarnations[from], .is_witness = vote.is_witness};
  }
}

void Elector::on_message(Seat from, const TermRequest& request) {
  context_.journal.learn(request.incarnations);
  promise(from,
          TermReply{.term = context_.marks().term, .incarnations = context_.marks().incarnations});
}

void Elector::on_message(Seat from, const TermReply& reply) {
  const std::uint64_t known = reply.incarnations[context_.self];
  if (known > incarnation()) {
    renew_incarnation(known);
  } else if (known == incarnation()) {
    context_.journal.learn(reply.incarnations);
    if (context_.tuning.has(Safeguard::LearnTermAfterLoss)) {
      context_.journal.edit().term = std::max(context_.marks().term, reply.term);
    }
    replies_[from] = Reply{.incarnation = reply.incarnations[from]};
  }
}

std::size_t Elector::count(bool only_witnesses) const {
  std::size_t found = 0;
  for (Seat seat = 0; seat < replies_.size(); ++seat) {
    const std::optional<Reply>& reply = replies_[seat];
    if (reply && context_.group.is_voter(seat) && (reply->is_witness || !only_witnesses) &&
        (reply->incarnation >= context_.marks().incarnations[seat] ||
         !context_.tuning.has(Safeguard::CurrentVoters))) {
      ++found;
    }
  }
  return found;
}

/// With an even number of voters, the witnesses are fewer than a majority. So two replicas can
/// elect the one that still has its data.
bool Elector::has_majority() const {
  return count(false) >= context_.group.majority() && count(true) >= context_.group.witnesses();
}

void Elector::step_lost() {
  if (count(false) >= context_.group.witnesses()) {
    Marks& marks = context_.journal.edit();
    marks.standing = Standing::Emptied;
    marks.voted_for = context_.id();  // It may have voted in this term.
  } else if (context_.now.steady >= repeat_at_) {
    repeat_at_ = context_.now.steady + context_.tuning.repeat_interval;
    context_.send_to_other_voters(TermRequest{.incarnations = context_.marks().incarnations});
  }
}

bool Elector::step() {
  for (; !promises_.empty() && context_.journal.is_stored(promises_.front().ticket);
       promises_.pop_front()) {
    context_.send(promises_.front().to, promises_.front().message);
  }
  const Marks& marks = context_.marks();
  if (marks.standing == Standing::Lost) {
    step_lost();
    return false;
  }
  if (!can_lead() || term_ != marks.term + (stage_ == Stage::Trial ? 1 : 0)) {
    stage_ = Stage::Idle;
  }
  // A replica that should not lead still does if no other one can.
  const base::Millis reluctance = context_.tuning.election_timeout * (context_.may_lead ? 0 : 2);
  if (can_lead() && context_.now.steady >= campaign_at_ + reluctance) {
    begin(Stage::Trial);
  }
  if (stage_ == Stage::Trial && has_majority()) {
    begin(Stage::Election);
  }
  if (stage_ == Stage::Idle || !context_.journal.is_stored(own_vote_)) {
    return false;
  }
  if (has_majority()) {
    on_leader_heard();
    return true;
  }
  if (context_.now.steady >= repeat_at_) {
    repeat_at_ = context_.now.steady + context_.tuning.repeat_interval;
    context_.send_to_other_voters(
        VoteRequest{.term = term_, .is_trial = stage_ == Stage::Trial, .position = marks.position});
  }
  return false;
}

}  // namespace kvferry::convergence::log
