// StoreMarks: the marks of this node's store, and the last one that it has seen of each peer's.
// ../model/store_trace.h says what a mark is.
//
// Threads: that of the engine.
// Lifetime: The Context must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "ring/members/history_verdict.h"
#include "ring/members/ports.h"
#include "ring/model/node_state.h"

namespace kvferry::convergence::members {

/// Looks for `mark` in a store that `process` uses. `earlier` is as in HelloTrace.
Finding find_mark(const Stamp& mark, std::uint32_t process, const std::vector<Stamp>& earlier);

class StoreMarks {
 public:
  explicit StoreMarks(Context& context) noexcept : context_(context) {}

  /// Whether a store that opens again has the last state that it has confirmed to this process.
  bool is_latest(const NodeState& stored) const;
  /// `stored` is null unless the store has a state of this node. Returns false if this process
  /// already knows the store, which is unchanged.
  bool on_store_opened(const NodeState* stored, bool is_intact);
  /// Returns the trace for a state that is about to be saved. Its last mark is new.
  StoreTrace next_trace();
  void on_saved(const Mark& mark) noexcept { saved_ = mark; }
  /// Returns the mark to announce, which is zero until this process has saved one.
  const Mark& saved() const noexcept { return saved_; }
  /// It is 0 until the store first opens.
  std::uint32_t process() const noexcept { return process_; }
  const std::vector<Stamp>& earlier() const noexcept { return earlier_; }
  /// Whether the store has opened intact and with data, or has recovered since.
  bool is_intact() const noexcept;
  void on_recovered() noexcept { intact_incarnation_ = context_.facts.incarnation; }
  bool owes(const Mark& mark) const noexcept {
    return is_intact() && mark.incarnation >= intact_incarnation_;
  }
  /// Whether a peer's mark of this store shows a state that the store lacks.
  bool misses(const Stamp& mark) const {
    return !mark.is_zero() && find_mark(mark, process_, earlier_) != Finding::Has;
  }

  /// Records the mark that a member has announced, and returns whether it is from a new process.
  bool note(NodeId member, const Mark& mark);
  /// Replaces what this node has seen of its peers.
  void set_seen(const std::vector<PeerMark>& marks);
  std::vector<PeerMark> list_seen() const;
  /// Returns the last mark of the host that has the member's place, or of the sender.
  Mark seen_of(NodeId member) const;
  Mark seen_of(const Hello& hello) const;

 private:
  Context& context_;
  std::uint32_t process_ = 0;
  std::vector<Stamp> earlier_;
  Stamp intact_incarnation_;
  Mark saved_;
  std::map<NodeId, Mark> seen_;
};

}  // namespace kvferry::convergence::members
