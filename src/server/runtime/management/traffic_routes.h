// The admin routes /hotkeys, /bigkeys and /slowlog, which answer in JSON.
//
// Threads: control.
#pragma once

#include "core/admin/admin_server.h"
#include "proxy/front/redis/slow_log.h"
#include "proxy/observe/key_tracker.h"

namespace kvferry::runtime {

/// `keys` and `slow_log` must outlive `server`.
void add_traffic_routes(admin::AdminServer& server, const observe::KeyTracker& keys,
                        const front::SlowLog& slow_log);

}  // namespace kvferry::runtime
