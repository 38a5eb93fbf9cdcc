// BypassWatch: reports to a member that the member has run without `convergence: on` (a "bypass"),
// so that the member stops trusting its store.
//
// A process without `convergence: on` runs its clients' writes on its store without versions, even
// the writes that the ring refuses, and the store keeps no trace of that. The nodes that share keys
// with the member notice the bypass on their connections, however. Those nodes remember the member,
// and list it in their status messages until its next process acknowledges the report.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: The Node owns the BypassWatch.
#pragma once

#include "ring/model/messages.h"

namespace kvferry::convergence {

struct NodeContext;

class BypassWatch {
 public:
  explicit BypassWatch(NodeContext& node) noexcept : node_(node) {}

  /// Updates the list of peers that have run without `convergence: on`, and checks whether a peer
  /// reports that of this node. The Node calls step() whenever the members may have changed.
  void step();
  void extend(IntegrityStatus& integrity) const;

 private:
  bool must_be_told(NodeId partner) const;
  bool is_named_by(NodeId partner) const;

  NodeContext& node_;
  /// Whether a peer has reported that this node once ran without `convergence: on`, and so may have
  /// changed keys without updating their versions. Only the first report makes the node distrust
  /// its data. Later reports add nothing, because all such runs ended before this process started.
  bool knows_of_bypass_ = false;
};

}  // namespace kvferry::convergence
