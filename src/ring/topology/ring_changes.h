// find_moves() reports which keys change their owner when the nodes of a ring change.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "ring/topology/ring.h"

namespace kvferry::ring {

/// A fraction of one rack's keys that moves from one node to another.
struct RingMove {
  std::string datacenter{};
  std::string rack{};
  std::string from{};  // Empty if the rack is new, and gets its data from other racks.
  std::string to{};    // Empty if the rack is removed.
  double share = 0;    // The fraction of all keys.

  friend bool operator==(const RingMove&, const RingMove&) = default;
};

/// Returns the moves sorted by datacenter, rack, from and to. Both rings must hash keys in the same
/// way. Nodes are matched by name.
std::vector<RingMove> find_moves(const Ring& before, const Ring& after);

}  // namespace kvferry::ring
