// Reports the live topology of the pools: as /topology.json, and as figures for the metrics.
// A topology source discovers a pool's servers through Redis Cluster, Sentinel, DNS or their roles.
//
// Threads: control.
#pragma once

#include <string>

#include "core/admin/metrics_model.h"
#include "core/base/clock.h"
#include "server/runtime/pools/pool_set.h"

namespace kvferry::runtime {

/// Adds a record for each pool that has a topology source.
void add_topology_metrics(const PoolSet& pools, base::SteadyTime now, admin::MetricsModel& model);
/// Adds the descriptions of those metrics, without values.
void describe_topology_metrics(admin::MetricsModel& model);

/// Lists every pool with its current servers, including the pools that have a fixed list.
std::string compose_topology_report(const PoolSet& pools, base::SteadyTime now);

}  // namespace kvferry::runtime
