// Phases: takes a ring from unversioned to versioned writes, in step with the other members.
//
//   Starting --> Waiting --> Switched --> Enforced      (a node may skip Waiting)
//
// Threads:  one.
// Lifetime: The Node owns it.
#pragma once

#include <string>

#include "ring/model/environment.h"
#include "ring/model/node_state.h"

namespace kvferry::convergence {

class LocalState;
class Peers;
struct NodeRuntime;

namespace members {
class Members;
}  // namespace members

class Phases {
 public:
  Phases(NodeRuntime& node, const members::Members& members, LocalState& state, Peers& peers)
      : node_(node), members_(members), state_(state), peers_(peers) {}

  /// The ring is unknown until a seed provider has answered.
  void set_ring_known(bool is_known) noexcept { is_ring_known_ = is_known; }
  /// Takes note of the phase that the store has recorded.
  void note_stored(Phase phase) noexcept { was_waiting_ = phase == Phase::Waiting; }
  /// Does nothing if the node is already in that phase or a later one.
  void enter(Phase phase);
  /// Enters the next phase if all members are ready for it.
  void advance();
  /// Lets a starting node that cannot reach all members serve without versions, if that is safe.
  void end_start();

  /// Returns the phase that the peers may know. It lags while unversioned writes may be in flight.
  Phase announced() const;
  /// Whether this node has ever passed requests to its store without versions.
  bool has_waited() const noexcept { return has_waited_; }
  /// Whether the node refuses requests because it cannot tell a new ring from one that has lost
  /// stores. In the second case, its recovery would discard the writes that it had acknowledged.
  bool is_undecided() const;
  /// Makes an undecided node serve without versions, which its undecided peers then do too.
  void assume_new_ring() { enter(Phase::Waiting); }
  /// Explains why the ring does not use versions yet, or is empty.
  std::string obstacle() const;
  /// Explains why this node and the others do not agree on the members, or is empty.
  std::string disagreement() const;

 private:
  bool are_all_peers_in(Phase phase) const;
  bool has_link_in(LinkState link) const;
  bool may_serve_without_versions() const;

  NodeRuntime& node_;
  const members::Members& members_;
  LocalState& state_;
  Peers& peers_;
  bool is_ring_known_ = true;
  bool has_waited_ = false;
  bool was_waiting_ = false;  // The stored state has the phase Waiting.
  bool was_undecided_ = false;
  bool has_announced_switch_ = false;
};

}  // namespace kvferry::convergence
