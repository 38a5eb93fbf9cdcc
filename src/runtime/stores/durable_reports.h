// The metrics of the durable stores, and the admin route that makes a backup.
//
// Threads: control.
#pragma once

#include <vector>

#include "admin/admin_server.h"
#include "admin/metrics_model.h"
#include "runtime/stores/durable_stores.h"

namespace kvferry::runtime {

std::vector<admin::MetricFamily> durable_metrics(const DurableStores& stores);

/// Adds POST /backup. `stores` must outlive `server`.
void add_backup_route(admin::AdminServer& server, const DurableStores& stores);

}  // namespace kvferry::runtime
