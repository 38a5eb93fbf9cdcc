// The admin routes /hotkeys, /bigkeys and /slowlog, which answer in JSON.
//
// Threads: control.
#pragma once

#include "admin/admin_server.h"
#include "front/redis/slow_log.h"
#include "observe/key_tracker.h"

namespace kvferry::runtime {

/// `keys` and `slow_log` must outlive `server`.
void add_traffic_routes(admin::AdminServer& server, const observe::KeyTracker& keys,
                        const front::SlowLog& slow_log);

}  // namespace kvferry::runtime
