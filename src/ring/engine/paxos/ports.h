// LogFacts: all that Paxos needs to know about the logs, which are above it.
//
// Threads: one.
#pragma once

#include <string>

#include "ring/engine/state/layout.h"

namespace kvferry::convergence {

class LogFacts {
 public:
  /// Returns the ring's `ordering_datacenter`, as a failover may have changed it.
  virtual const std::string& ordering_datacenter() const = 0;
  /// Whether the member, or this node, is copying one of its ranges from a leader.
  virtual bool is_copying(NodeId id) const = 0;
  /// Whether its data is at worst old, as during a cut, even while it copies. That holds outside
  /// the ordering datacenter, where a replica receives only committed entries.
  virtual bool is_only_behind(NodeId id) const = 0;
  /// Whether the ring has logs, and this node is no current replica of the one for `range`.
  virtual bool lags_behind_log(const Range& range) const = 0;

 protected:
  ~LogFacts() = default;
};

}  // namespace kvferry::convergence
