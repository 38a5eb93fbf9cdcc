// Reports the live topology of the pools: as /topology.json, and as figures for the metrics.
//
// Threads: control.
#pragma once

#include <string>
#include <vector>

#include "admin/metrics_model.h"
#include "base/clock.h"
#include "runtime/pools/pool_set.h"

namespace kvferry::runtime {

/// Returns an entry for each pool that has a topology source.
std::vector<admin::TopologyMetrics> measure_topologies(const PoolSet& pools, base::SteadyTime now);

/// Lists every pool with its current servers, including the pools that have a fixed list.
std::string compose_topology_report(const PoolSet& pools, base::SteadyTime now);

}  // namespace kvferry::runtime
