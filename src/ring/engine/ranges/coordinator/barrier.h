// Finds the unordered writes that other datacenters have acknowledged for some keys. A request
// whose level names such a datacenter must see them, although they may not have reached the leader.
//
// Threads: one.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ring/engine/state/layout.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

struct NodeContext;

/// Asks a majority in each of `datacenters`, or at DC_ONE the nearest replica if it is up. `keys`
/// are distinct, and in one range. `done` receives nothing if too few have answered, and may run
/// before this returns.
void find_unordered_writes(NodeContext& node, std::vector<std::string> keys,
                           ring::Consistency level, DatacenterSet datacenters,
                           base::Callback<void(std::optional<std::vector<Record>>&&)> done);

}  // namespace kvferry::convergence
