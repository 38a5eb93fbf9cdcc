// Registers the admin routes that show where data lives: /explain, /topology.json and /ring.json.
//
// Threads: control.
#pragma once

#include "admin/admin_server.h"
#include "config/model.h"
#include "runtime/pools/pool_set.h"
#include "runtime/ring_service.h"

namespace kvferry::runtime {

/// Each request reads the current state of `model`, `pools` and `ring`, which must outlive
/// `server`.
void add_topology_routes(admin::AdminServer& server, const config::Model& model,
                         const PoolSet& pools, const RingService& ring);

}  // namespace kvferry::runtime
