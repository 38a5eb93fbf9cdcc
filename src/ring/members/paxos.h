// Acceptor and Proposer: single-decree Paxos for the successor of the present list of members.
//
// The present members vote, apart from those of abandoned datacenters. The value is the whole next
// list. Neither class sends anything while no change is under way.
//
// Threads: that of the engine.
// Lifetime: The Context must outlive both.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <vector>

#include "ring/members/ports.h"

namespace kvferry::convergence::members {

class Acceptor {
 public:
  explicit Acceptor(Context& context) : context_(context), asked_at_(context.environment.now()) {}

  /// `respond` receives null if this node cannot vote on that list now.
  void serve(const Proposal& request, base::Callback<void(ProposalReply*)> respond);
  /// When the node started, or last promised or accepted. A proposer may still be at work then.
  base::SteadyTime asked_at() const noexcept { return asked_at_; }

 private:
  bool can_vote_on(const Proposal& request) const;

  Context& context_;
  /// It need not be stored. After a restart it matches no ballot, so the node accepts nothing that
  /// was proposed on the strength of a forgotten promise.
  Stamp promised_;
  base::SteadyTime asked_at_;
};

/// The members whose votes count.
std::vector<NodeId> voters_of(const Context& context);
/// Whether enough voters are responsive to decide on `next`.
bool has_quorum(const Context& context, const MemberList& next);

class Proposer {
 public:
  /// Receives the list that was decided, which may be another proposer's, or null after a failure.
  using Done = base::Callback<void(const MemberList*)>;

  explicit Proposer(Context& context) noexcept : context_(context) {}

  bool is_running() const noexcept { return round_ != nullptr; }
  /// Makes one attempt. `done` may run before this returns.
  void propose(MemberList next, Done done);

 private:
  struct Round {
    MemberList base{};
    MemberList value{};
    std::vector<NodeId> voters{};
    Stamp ballot{};
    std::map<NodeId, ProposalReply> grants{};  // Of the present phase.
    std::size_t outstanding = 0;
    Done done{};
  };

  void ask(const std::vector<NodeId>& voters, const MemberList& list, void (Proposer::*next)());
  void on_promises();
  void on_accepts();
  bool covers_earlier_votes() const;
  const MemberList* find_earlier_value() const;
  void finish(bool is_decided);

  Context& context_;
  std::unique_ptr<Round> round_;
  Stamp highest_ballot_;
};

}  // namespace kvferry::convergence::members
