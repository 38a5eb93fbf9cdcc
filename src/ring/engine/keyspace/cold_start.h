// ColdStart: lets a ring of caches serve misses, where it would otherwise wait for an absent
// member.
//
// A restarted member recovers from enough replicas to find every acknowledged write. If one of them
// stays away, the members that are up instead enter a new epoch together, and count as complete.
// The survivors empty their stores too, because they may have missed a write that only the other
// two had. The absent member empties itself when it returns.
//
// If all members that are up have restarted, none remembers that the ring had versions and logs.
// They first switch both on without the absent member, which leads to the case above.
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
class Phases;
class ProtocolSwitch;
class Recovery;
struct NodeContext;

/// A recovery waits this many status intervals for an absent member.
inline constexpr int kIntervalsBeforeColdStart = 10;

class ColdStart {
 public:
  ColdStart(NodeContext& node, Phases& phases, ProtocolSwitch& protocol, const Recovery& recovery,
            const LogDirectory& directory)
      : node_(node),
        phases_(phases),
        protocol_(protocol),
        recovery_(recovery),
        directory_(directory) {}

  /// The Node calls it whenever it wakes.
  void step();

 private:
  bool is_blocked() const;
  /// Returns the members that would start cold, or none if the ring must not.
  std::vector<NodeId> find_starters() const;
  void start(const std::vector<NodeId>& starters);

  NodeContext& node_;
  Phases& phases_;
  ProtocolSwitch& protocol_;
  const Recovery& recovery_;
  const LogDirectory& directory_;
  std::optional<base::SteadyTime> due_at_;  // Set while the ring may start cold.
  bool was_unversioned_ = false;            // At the last step.
};

}  // namespace kvferry::convergence
