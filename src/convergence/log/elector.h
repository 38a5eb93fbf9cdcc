// Elector: one replica's part in elections. It votes, campaigns, and learns the term after a loss.
//
// A store that loses data also forgets its votes. Its replica therefore takes a new incarnation,
// and learns the term from enough voters. These pass the incarnation on with their later votes, so
// no candidate can reach a majority with a vote of the earlier incarnation.
//
// Lifetime: The Replica owns it.
// Threads:  one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "convergence/log/context.h"

namespace kvferry::convergence::log {

class Elector {
 public:
  explicit Elector(Context& context);

  /// The Replica has already entered the term of any message that demands it.
  void on_message(Seat from, const VoteRequest& request);
  void on_message(Seat from, const Vote& vote);
  void on_message(Seat from, const TermRequest& request);
  void on_message(Seat from, const TermReply& reply);

  /// The term has a leader, which may be this replica. That ends a campaign.
  void on_leader_heard();
  /// The leader is known to be gone, so there is no reason to wait for the election timeout.
  void on_leader_lost();
  /// Starts an election without a pre-vote, if this replica may lead.
  void campaign_now();

  /// Returns true once when this replica has won the election of its present term.
  bool step();

 private:
  enum class Stage : std::uint8_t { Idle, Trial, Election };
  struct Reply {
    std::uint64_t incarnation = 0;
    bool is_witness = true;
  };
  struct Promise {
    Ticket ticket = 0;
    Seat to = 0;
    Message message;
  };

  bool can_lead() const;
  bool is_witness() const;
  void begin(Stage stage);
  void restart_timer(base::Millis least);
  void step_lost();
  /// Counts the replies whose senders have not lost data since.
  std::size_t count(bool only_witnesses) const;
  bool has_majority() const;
  /// Sends `message` once the marks are stored.
  void promise(Seat to, Message message);
  std::uint64_t incarnation() const { return context_.marks().incarnations[context_.self]; }
  void renew_incarnation(std::uint64_t above);

  Context& context_;
  Stage stage_ = Stage::Idle;
  Term term_ = 0;  // That of the campaign.
  Ticket own_vote_ = 0;
  std::vector<std::optional<Reply>> replies_;  // By seat.
  std::deque<Promise> promises_;
  std::optional<base::SteadyTime> leader_heard_at_;
  base::SteadyTime campaign_at_;
  base::SteadyTime repeat_at_;
};

}  // namespace kvferry::convergence::log
