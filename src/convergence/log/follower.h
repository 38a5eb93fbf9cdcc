// Follower: the role of a replica that applies the entries of one term's leader.
//
// Lifetime: The Replica owns it for at most one term.
// Threads:  one.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "convergence/log/copier.h"

namespace kvferry::convergence::log {

class Follower {
 public:
  Follower(Context& context, Seat leader) noexcept : context_(context), leader_(leader) {}

  /// All messages come from the leader, and belong to its term.
  void on_message(const Heartbeat& heartbeat);
  void on_message(Append&& append);
  void on_message(const PositionReply& reply);
  void on_stored(Ticket ticket, const StorageResult& result);
  void on_copied(bool is_done);
  void step();

  Seat leader() const noexcept { return leader_; }
  LeaderNews news() const;
  /// Whether the replica is current, and its position is in the leader's log.
  bool is_in_step() const noexcept { return is_in_step_; }

 private:
  struct Pending {
    Ticket ticket = 0;
    Sequence sequence = 0;
  };

  std::optional<Position> received() const;
  void join();
  void note_stored(Sequence sequence);

  Context& context_;
  Seat leader_;
  std::optional<Copier> copier_;
  std::deque<Pending> pending_;
  Sequence stored_ = 0;
  Round round_ = 0;
  Progress reported_;
  bool is_in_step_ = false;
  bool has_gap_ = false;
  bool owes_reply_ = false;
};

}  // namespace kvferry::convergence::log
