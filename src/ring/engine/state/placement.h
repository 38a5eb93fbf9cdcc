// The owner of a NodeState: a hash of the node's id and of the settings that place keys on the
// ring.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>

#include "ring/model/node_state.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {

std::uint64_t hash_placement(const ring::RingOptions& options);

/// Returns the setting in which the writer of `stored` differed from `options`, as in "another
/// hash". It returns an empty string if this node or another member wrote it with these options.
std::string find_changed_placement(const NodeState& stored, NodeId self,
                                   const ring::RingOptions& options);

}  // namespace kvferry::convergence
