// Replica: one member's state machine for the log of one range. It has no socket, clock or thread.
//
// The owner passes in messages and the results of its Storage. It calls step() after those, once
// per event-loop iteration, and also at least every Tuning::repeat_interval.
//
// Lifetime: The Storage and the Outbox outlive it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "convergence/log/elector.h"
#include "convergence/log/follower.h"
#include "convergence/log/leader.h"
#include "convergence/log/registrar.h"

namespace kvferry::convergence::log {

struct ReplicaSetup {
  Group group{};
  Seat self = 0;
  Tuning tuning{};
  Marks marks{};           // As stored. The default is for a store that has lost data.
  std::uint64_t seed = 0;  // Random.
};

class Replica {
 public:
  Replica(ReplicaSetup setup, Storage& storage, Outbox& outbox, const Now& now);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  /// `message` has passed parse_message(). Answer and LeaderNews are for the Submitter instead.
  void on_message(NodeId from, Message message, const Now& now);
  void on_stored(StorageResult result);
  void on_copied(bool is_done);
  /// The node's process has ended, as a refused connection shows.
  void on_node_down(NodeId node, const Now& now);
  void step(const Now& now);

  /// With false, the replica hands the range over, and leads again only if no other one can.
  void set_may_lead(bool may_lead) noexcept { context_.may_lead = may_lead; }

  const Marks& marks() const noexcept { return context_.marks(); }
  const Counters& counters() const noexcept { return context_.counters; }
  bool is_leader() const noexcept { return leader_.has_value(); }
  LeaderNews news() const;
  /// The term that this replica confirms for the reads of its own node, or 0.
  Term confirmed_term() const;
  /// On the leader, by seat, how many entries each member has yet to confirm. Otherwise empty.
  std::vector<Sequence> lags() const;

 private:
  /// Passes a message of another member to the role that it is for.
  template <typename Body>
  void handle(Seat from, Body& body);
  void handle(Seat from, Progress progress);
  void handle(Seat from, PositionRequest request);
  void handle(Seat from, Handover handover);
  void handle(Seat from, VoteRequest& request);
  void handle(Seat from, TermReply& reply) { registrar_.on_reply(from, reply); }
  void handle(Seat from, Vote& vote);

  /// Enters `term` if it is later than the own one. Returns whether it is the own one now.
  bool observe(Term term);
  void drop_roles();
  void refuse(const Submission& submission);

  Context context_;
  Registrar registrar_;
  Elector elector_;
  std::optional<Leader> leader_;
  std::optional<Follower> follower_;
};

}  // namespace kvferry::convergence::log
