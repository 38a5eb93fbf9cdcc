// OrderingFence: keeps a node of the ordering datacenter from acknowledging logged writes while
// the ring may have failed over without it.
//
// A failover needs a majority of each range in all datacenters that it does not abandon. So the
// replies of half of a range's replicas in one other datacenter confirm that there has been none.
// A confirmation lasts for period(), and a forced failover waits for longer than that.
//
// Without `ordering_lease`, a node extends its confirmation by itself for as long as it runs, and
// passes it on within its datacenter. Only a datacenter that has stopped as a whole is then fenced.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <map>
#include <string>

#include "core/base/clock.h"
#include "ring/engine/state/layout.h"

namespace kvferry::convergence {

class LogDirectory;
struct NodeContext;

class OrderingFence {
 public:
  OrderingFence(NodeContext& node, const LogDirectory& directory);

  bool is_fenced() const { return needs_confirmation_ && !is_confirmed(); }
  bool is_confirmed() const;
  base::Millis period() const;

  /// Notes that a peer's status, which this node requested at `asked_at`, has been taken in.
  void on_reply(NodeId id, base::SteadyTime asked_at);
  void step();
  /// Explains why the node is fenced, or is empty.
  std::string obstacle() const;

 private:
  bool has_lease() const;
  base::SteadyTime confirmation_of(const Range& range) const;

  NodeContext& node_;
  const LogDirectory& directory_;
  std::map<NodeId, base::SteadyTime> confirmations_;  // By remote peer: the end of its latest one.
  base::SteadyTime confirmed_until_{};
  bool needs_confirmation_ = false;
  bool was_fenced_ = false;
};

}  // namespace kvferry::convergence
