// RefillPlan: whether a replica that doubts its store may refill it from the other replicas.
//
// A refill gives up all that only this replica has, so undoubted replicas must have every
// acknowledged write. That holds in two cases:
//
// - They are so many that each majority of the datacenter includes one of them.
// - One of them leads the range, and has also received all unordered writes. The doubting replicas
//   then refill one at a time, because a recovery needs all the others.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <span>

#include "ring/model/version.h"

namespace kvferry::convergence {

/// Another owner of one of this node's ranges.
struct RefillSource {
  NodeId id = 0;
  bool is_local = true;    // It is in this node's datacenter.
  bool is_current = true;  // It answers, and has every write that it has confirmed.
  bool is_doubted = false;
  bool has_all_writes = false;  // It leads the range, and lacks no unordered write.
};

struct RefillPlan {
  /// A node acts on the last one in this list that any of its ranges has.
  enum class Verdict : std::uint8_t {
    Refill,
    Ask,   // All replicas are there, but none is known to be better. An operator must decide.
    Wait,  // The member `awaited` is missing, or refills first.
  };

  Verdict verdict = Verdict::Refill;
  NodeId awaited = 0;
  bool is_dispensable = true;  // The undoubted replicas of its datacenter are a majority.
  // These two include other datacenters.
  bool has_undoubted_source = true;
  bool has_source = true;

  /// Narrows the plan to what one more range allows, whose other owners are `sources`.
  void add_range(NodeId self, std::span<const RefillSource> sources);
};

}  // namespace kvferry::convergence
