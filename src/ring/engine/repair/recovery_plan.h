// RecoveryPlan: the peers from which a replica must copy its missing ranges before it may vote.
// A complete replica has fully recovered a range, and places are positions on the ring. Tombstones
// below the horizon may have been purged.
//
// Every acknowledged write is on a majority of a datacenter's N replicas, so any N - majority + 1
// complete ones have all of them. If there are fewer, the replica copies from every node that may
// have something: the other owners, previous owners, and one replica in another datacenter. A
// new owner may count the previous owner in its rack as one of the complete replicas.
//
// Threads: one.
#pragma once

#include <string>
#include <vector>

#include "ring/model/place_set.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct NodeContext;

struct RecoveryPlan {
  struct Step {
    NodeId source = 0;
    Stamp incarnation{};
    PlaceSet places{};
    /// The source decides what was purged at these places. It is the first complete one, if any is.
    bool erases = false;
    bool is_last_resort = false;  // As in RecoveryRights.
  };

  /// Those that erase come first, so that a later source can still supply what they removed.
  std::vector<Step> steps{};
  PlaceSet places{};  // All that the plan recovers.
  PlaceSet trusts{};  // The part for which no source is complete.
  Stamp floor{};      // The sources have promised nothing higher.
  Stamp horizon{};    // The highest among the complete sources, or else among all stores.
  bool have_sources_adopted = true;
  std::string obstacle{};  // Why some missing range is not in the plan.
};

/// With `is_forced`, ranges are planned with whatever sources can be reached.
RecoveryPlan plan_recovery(const NodeContext& node, bool is_forced);

}  // namespace kvferry::convergence
