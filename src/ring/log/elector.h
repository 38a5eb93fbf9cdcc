// Elector: one replica's part in elections. It votes and campaigns.
//
// Lifetime: The Replica owns it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "ring/log/tally.h"

namespace kvferry::convergence::log {

class Elector {
 public:
  explicit Elector(Context& context);

  /// The Replica has already taken in the incarnations of each message, and any later term.
  void on_message(MemberIndex from, const VoteRequest& request);
  void on_message(MemberIndex from, const Vote& vote);
  void on_message(MemberIndex from, const TermRequest& request);

  /// The term has a leader, which may be this replica. That ends a campaign.
  void on_leader_heard(MemberIndex leader);
  /// The leader is known to be gone, so there is no reason to wait for the election timeout.
  void on_leader_lost();
  /// Starts an election without a pre-vote, if this replica may lead.
  void campaign_now();

  /// Returns true once when this replica has won the election of its present term.
  bool step();

 private:
  enum class Stage : std::uint8_t { Idle, PreVote, Election };
  struct Promise {
    Ticket ticket{};
    MemberIndex to = 0;
    Message message;
  };

  bool can_lead() const;
  bool is_witness() const;
  void campaign_if_due();
  void begin(Stage stage);
  void restart_timer(base::Millis least);
  bool has_majority() const;
  /// Returns how much longer than usual the last leader may be silent.
  base::Millis leaders_pause() const;
  /// Returns how much longer than usual the present election may take.
  base::Millis voting_time() const;
  /// Sends `message` once the hard state is stored.
  void promise(MemberIndex to, Message message);

  Context& context_;
  Stage stage_ = Stage::Idle;
  Term term_ = 0;  // That of the campaign.
  Ticket own_vote_{};
  /// The elections since the last leader. Each one gets more time, in case the stores are slow.
  int elections_ = 0;
  Tally votes_;
  std::deque<Promise> promises_;
  MemberIndex leader_ = 0;
  Term leader_term_;  // The last one in which a leader was heard.
  std::optional<base::SteadyTime> leader_heard_at_;
  base::SteadyTime campaign_at_;
  base::SteadyTime repeat_at_;
  base::SteadyTime wins_ties_until_;
};

}  // namespace kvferry::convergence::log
