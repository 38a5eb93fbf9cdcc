// Leader: the role of the replica that orders a range for one term.
//
// It executes each submission on its own store at once, and holds the replies back until they are
// safe. Submissions that it has not answered when its term ends are retried by their coordinators.
//
// Lifetime: The Replica owns it for at most one term.
// Threads:  one.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "convergence/log/feeds.h"

namespace kvferry::convergence::log {

class Leader {
 public:
  /// Appends the empty entry with which each term begins.
  explicit Leader(Context& context);

  /// All messages belong to the leader's term.
  void on_submission(Submission submission);
  void on_progress(Seat from, const Progress& progress) { feeds_.on_progress(from, progress); }
  void on_position_request(Seat from, const PositionRequest& request);
  void on_stored(Ticket ticket, StorageResult&& result);
  /// Returns false if the replica must step down, because it no longer hears a majority.
  bool step();

  LeaderNews news() const;
  const Feeds& feeds() const noexcept { return feeds_; }
  /// Returns the submissions that a pause has held back, which have had no effect.
  std::vector<Submission> take_held() { return std::exchange(held_, {}); }

 private:
  /// A submission that has been accepted and not answered.
  struct Waiter {
    SubmissionId id{};
    Ticket ticket = 0;
    Sequence sequence = 0;  // This entry must be committed,
    Datacenters datacenters = 0;
    Round round = 0;  // and this round confirmed.
    std::string replies{};
    base::SteadyTime began{};
  };
  /// Writes wait, so that one follower can reach the end of the log.
  struct Pause {
    Seat follower = 0;
    base::SteadyTime end{};
    bool is_handover = false;
    bool has_handed_over = false;
  };

  void accept_read(const Submission& submission);
  void accept_write(const Submission& submission);
  void await_commit(Waiter waiter);
  void answer(const SubmissionId& id, Answer::Kind kind, std::string replies = {});
  Sequence committed() const;
  bool is_safe(const Waiter& waiter) const;
  bool is_overloaded() const;
  void answer_waiter(Waiter& waiter);
  void answer_safe();
  std::optional<Seat> find_successor() const;
  void step_pause();

  Context& context_;
  Feeds feeds_;
  Sequence first_;  // The empty entry.
  std::deque<Waiter> executing_;
  std::deque<Waiter> executed_;
  std::vector<Waiter> awaiting_datacenters_;  // Apart, so that they do not delay the others.
  std::unordered_set<SubmissionId, SubmissionIdHash> open_writes_;
  std::optional<Pause> pause_;
  std::vector<Submission> held_;
  base::SteadyTime next_pause_at_{};
  base::Millis copy_pause_;
};

}  // namespace kvferry::convergence::log
