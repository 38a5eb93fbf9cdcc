// ColdStart: lets a ring of caches serve misses, where it would otherwise wait for an absent
// member.
//
// A restarted member recovers from enough replicas to find every acknowledged write. If one of them
// stays away, the members that are up instead enter a new epoch together, and count as complete.
// The survivors empty their stores too, because they may have missed a write that only the other
// two had. The absent member empties itself when it returns.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <optional>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

class LogDirectory;
class Recovery;
struct NodeContext;

/// A recovery waits this many status intervals for an absent member.
inline constexpr int kIntervalsBeforeColdStart = 10;

class ColdStart {
 public:
  ColdStart(NodeContext& node, const Recovery& recovery, const LogDirectory& directory)
      : node_(node), recovery_(recovery), directory_(directory) {}

  /// The Node calls it whenever it wakes.
  void step();

 private:
  /// Returns the members that would start cold, or none if the ring must not.
  std::vector<NodeId> find_starters() const;
  void start(const std::vector<NodeId>& starters);

  NodeContext& node_;
  const Recovery& recovery_;
  const LogDirectory& directory_;
  std::optional<base::SteadyTime> blocked_since_;
};

}  // namespace kvferry::convergence
