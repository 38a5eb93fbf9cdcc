// Changes: collects what operators and discovery want of the list, and gets it decided, one
// generation at a time. It also makes the first list, which gives the ring its id.
//
// Threads: that of the engine.
// Lifetime: The Context and the Contacts must outlive it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ring/members/contacts.h"
#include "ring/members/paxos.h"

namespace kvferry::convergence::members {

/// A requested change is given up after this many status intervals, so that it cannot surprise the
/// operator later.
inline constexpr int kRequestIntervalsMax = 30;

class Changes {
 public:
  struct Request {
    Change change{};
    /// The address of the member that it displaces, at the time of the request.
    std::string holder{};
    base::SteadyTime deadline{};
  };
  /// Receives each list that this node has decided.
  using OnDecided = base::Callback<void(const MemberList&)>;

  Changes(Context& context, const Contacts& contacts, OnDecided on_decided)
      : context_(context), contacts_(contacts), on_decided_(std::move(on_decided)) {}

  Acceptor& acceptor() noexcept { return acceptor_; }
  /// After an error, nothing has changed. A request replaces an earlier one for the same node.
  base::Result<void> request(const Change& change);
  const std::map<NodeId, Request>& requests() const noexcept { return requests_; }
  /// The additions and replacements that discovery proposes, whether or not their nodes answer.
  std::vector<Change> find_discovered() const;
  /// Explains why the change cannot be decided now, and what to do; empty if nothing is in the way.
  std::string obstacle(const Change& change) const;
  /// Says which running work the change waits for, if nothing else is in its way. That needs no
  /// operator, so a request does not expire meanwhile.
  std::string_view awaited_work(const Change& change) const;
  /// Whether the ring lacks nothing for its first list.
  bool can_make_first_list() const;
  void step();

 private:
  std::string obstacle_of_newcomer(const Change& change) const;
  std::string obstacle_of_further_member(const Change& change, const Hello& answer) const;
  std::string obstacle_of_successor(const Change& change, const Hello& answer) const;
  const ListedMember* find_renamed_member(const Change& change, const Hello& answer) const;
  std::string obstacle_of_ring(const Change& change) const;
  /// Whether the change adds a node that is still making its early copy.
  bool awaits_copy(const Change& change) const;
  bool is_reachable(NodeId id) const;
  bool leaves_no_voter_out(const std::vector<Change>& changes) const;
  std::optional<Change> find_move() const;
  MemberList successor(std::span<const Change> changes) const;
  MemberList first_list() const;
  /// Drops the requests that have ended, and renews those that wait for running work.
  void expire_requests();
  bool is_due(bool is_commanded);
  void start(const std::vector<Change>& changes, bool may_force);
  void propose(MemberList next);

  Context& context_;
  const Contacts& contacts_;
  OnDecided on_decided_;
  Acceptor acceptor_{context_};
  Proposer proposer_{context_};
  std::map<NodeId, Request> requests_;
  std::optional<base::SteadyTime> due_at_;  // Of the next attempt.
};

}  // namespace kvferry::convergence::members
