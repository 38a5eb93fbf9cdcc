// CommitGuard: keeps a replica's Provenance, and finds the leaders and candidates whose history
// lacks an entry that this replica knows to be committed.
//
// Raft never has such a leader. It takes a voter that has lost entries without noticing, as after
// a rollback of its disk. This replica may then have the last copy, so it must not follow.
//
// Lifetime: The Replica owns it.
// Threads:  one.
#pragma once

#include <optional>

#include "ring/log/context.h"

namespace kvferry::convergence::log {

class CommitGuard {
 public:
  explicit CommitGuard(Context& context) noexcept : context_(context) {}

  /// Until this is called, a replica without a Provenance records none.
  void enable();

  /// Whether the sender's history is proven to lack a committed entry.
  bool refuses(const std::optional<Provenance>& theirs) const;
  /// Returns whether the replica may follow the sender. Otherwise that becomes the rival.
  bool admits(MemberIndex from, const Heartbeat& heartbeat);
  /// Returns the leader that the replica refuses to follow, until it has found another one.
  std::optional<MemberIndex> rival() const noexcept { return rival_; }

  /// A majority has stored the entries up to `confirmed`, and every member those up to `stable`.
  void lead(Sequence confirmed, Sequence stable);
  /// `heartbeat` is the latest of the leader whose log the replica has joined.
  void follow(const Heartbeat& heartbeat, bool is_in_step);
  /// The present term has committed its entries up to `sequence`.
  void note_committed(Sequence sequence);
  /// Each write saves the committed position. After the last one, this has it saved by itself.
  void step();

 private:
  TermName present_term() const noexcept { return {context_.ballot, context_.hard_state().term}; }

  Context& context_;
  std::optional<MemberIndex> rival_;
  base::SteadyTime committed_at_{};
};

}  // namespace kvferry::convergence::log
