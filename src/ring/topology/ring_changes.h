// What another set of nodes means for the keys: which part of them changes its owner, from whom to
// whom.
//
// Threads: pure functions, for people and tools.
#pragma once

#include <string>
#include <vector>

#include "ring/topology/ring.h"

namespace kvferry::ring {

/// A part of the keys of one rack that gets another owner.
struct RingMove {
  std::string datacenter{};
  std::string rack{};
  std::string from{};  // Empty: the rack is new, and takes its copies from other racks.
  std::string to{};    // Empty: the rack is gone.
  double share = 0;    // Of all keys.

  friend bool operator==(const RingMove&, const RingMove&) = default;
};

/// All moves between two rings that hash alike; nodes are known by their names. Sorted by
/// datacenter, rack, from and to.
std::vector<RingMove> find_moves(const Ring& before, const Ring& after);

}  // namespace kvferry::ring
