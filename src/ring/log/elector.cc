#include "ring/log/elector.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {

namespace {

constexpr int kElectionTimeoutsMax = 16;

}  // namespace

/// A replica that has just started has no tail, so all its followers that lag would have to copy.
/// It therefore lets the others go first.
Elector::Elector(Context& context) : context_(context), votes_(context) {
  const Tuning& tuning = context_.tuning;
  const auto voters = static_cast<int>(context_.group.voters());
  if (voters > 1) {
    restart_timer(tuning.election_timeout + (tuning.election_stagger * voters));
  }
}

void Elector::restart_timer(base::Millis least) {
  const base::Millis stagger = context_.tuning.election_stagger;
  campaign_at_ = context_.now + least + base::Millis(context_.draw() % stagger.count()) / 2;
  for (MemberIndex index = 0; index < context_.self; ++index) {
    campaign_at_ += context_.group.is_voter(index) ? stagger : base::Millis(0);
  }
}

void Elector::on_leader_heard() {
  elections_ = 0;
  stage_ = Stage::Idle;
  leader_heard_at_ = context_.now;
  restart_timer(context_.tuning.election_timeout);
}

void Elector::on_leader_lost() {
  leader_heard_at_.reset();
  restart_timer({});
}

bool Elector::is_witness() const {
  return context_.hard_state().standing < Standing::Emptied ||
         !context_.tuning.has(Safeguard::Witnesses);
}

bool Elector::can_lead() const {
  return context_.hard_state().standing == Standing::Current &&
         context_.group.is_voter(context_.self);
}

void Elector::campaign_now() {
  if (can_lead()) {
    begin(Stage::Election);
  }
}

void Elector::begin(Stage stage) {
  stage_ = stage;
  term_ = context_.hard_state().term + 1;
  own_vote_ = {};
  if (stage == Stage::Election) {
    context_.journal.edit().term = term_;
    context_.journal.edit().voted_for = context_.id();
    own_vote_ = context_.journal.save();
    elections_ = std::min(elections_ + 1, kElectionTimeoutsMax);
  }
  votes_.clear();
  votes_.add(context_.self, context_.hard_state().incarnations[context_.self], true);
  repeat_at_ = {};
  restart_timer(context_.tuning.election_timeout * (stage == Stage::Election ? elections_ : 1));
}

void Elector::promise(MemberIndex to, Message message) {
  promises_.push_back({context_.journal.save(), to, std::move(message)});
}

void Elector::on_message(MemberIndex from, const VoteRequest& request) {
  const HardState& hard_state = context_.hard_state();
  const Tuning& tuning = context_.tuning;
  const NodeId candidate = context_.group.members[from].id;
  Vote vote{.term = std::max(request.term, hard_state.term),
            .is_pre_vote = request.is_pre_vote,
            .is_witness = is_witness(),
            .incarnations = hard_state.incarnations};
  if (request.term + (request.is_pre_vote ? 0 : 1) <= hard_state.term) {
    context_.send(from, vote);
    return;
  }
  const bool has_leader =
      leader_heard_at_ &&
      context_.now - *leader_heard_at_ < tuning.election_timeout - tuning.heartbeat_interval;
  const bool is_free = request.is_pre_vote
                           ? !has_leader
                           : hard_state.voted_for == 0 || hard_state.voted_for == candidate ||
                                 !tuning.has(Safeguard::OneVotePerTerm);
  if (!is_free ||
      (request.position < hard_state.position && tuning.has(Safeguard::PositionCheck))) {
    return;
  }
  if (!request.is_pre_vote) {
    context_.journal.edit().voted_for = candidate;
    restart_timer(tuning.election_timeout);
  }
  vote.is_granted = true;
  promise(from, std::move(vote));
}

void Elector::on_message(MemberIndex from, const Vote& vote) {
  const bool is_for_this_campaign =
      vote.term == term_ && stage_ == (vote.is_pre_vote ? Stage::PreVote : Stage::Election);
  if (vote.is_granted && is_for_this_campaign) {
    votes_.add(from, vote.incarnations[from], vote.is_witness);
  }
}

void Elector::on_message(MemberIndex from, const TermRequest& /*request*/) {
  promise(from, TermReply{.term = context_.hard_state().term,
                          .incarnations = context_.hard_state().incarnations});
}

/// With an even number of voters, the witnesses are fewer than a majority. So two replicas can
/// elect the one that still has its data.
bool Elector::has_majority() const {
  return votes_.voters() >= context_.group.majority() &&
         votes_.witnesses() >= context_.group.witnesses();
}

bool Elector::step() {
  for (; !promises_.empty() && context_.journal.is_stored(promises_.front().ticket);
       promises_.pop_front()) {
    context_.send(promises_.front().to, promises_.front().message);
  }
  const HardState& hard_state = context_.hard_state();
  if (!can_lead() || term_ != hard_state.term + (stage_ == Stage::PreVote ? 1 : 0)) {
    stage_ = Stage::Idle;
  }
  // A replica that should not lead still does if no other one can.
  const base::Millis reluctance = context_.tuning.election_timeout * (context_.may_lead ? 0 : 2);
  if (can_lead() && context_.journal.is_saved() && context_.now >= campaign_at_ + reluctance) {
    begin(Stage::PreVote);
  }
  if (stage_ == Stage::PreVote && has_majority()) {
    begin(Stage::Election);
  }
  if (stage_ == Stage::Idle || !context_.journal.is_stored(own_vote_)) {
    return false;
  }
  if (has_majority()) {
    on_leader_heard();
    return true;
  }
  if (context_.now >= repeat_at_) {
    repeat_at_ = context_.now + context_.tuning.repeat_interval;
    context_.send_to_other_voters(VoteRequest{.term = term_,
                                              .is_pre_vote = stage_ == Stage::PreVote,
                                              .position = hard_state.position,
                                              .incarnations = hard_state.incarnations});
  }
  return false;
}

}  // namespace kvferry::convergence::log
