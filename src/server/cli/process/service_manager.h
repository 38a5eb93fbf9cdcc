// Reports the state of the process to a service manager such as systemd.
//
// Source:  sd_notify(3) and sd_watchdog_enabled(3).
// Threads: control.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <sys/types.h>

#include "core/base/clock.h"
#include "core/base/result.h"

namespace kvferry::cli {

/// Sends `state`, such as "READY=1", to the socket that NOTIFY_SOCKET names. It does nothing
/// without that variable.
base::Result<void> notify_service_manager(std::string_view state);

/// Returns how long the service manager waits for "WATCHDOG=1", if it watches this process.
std::optional<base::Micros> watchdog_timeout();

/// Asks the service manager to wait for a start or a stop that may take as long as `needed`.
void extend_manager_timeout(base::Millis needed);

/// Returns false if the service manager would stop the unit when `pid` became its main process.
bool is_in_own_unit(pid_t pid);

/// Returns why the exit of this process would also end its successor, or nothing. Call it before
/// the process detaches.
std::string find_upgrade_obstacle(bool has_pid_file);

/// Returns true if the service manager deletes `path` whenever the service stops.
bool is_in_private_tmp(const std::string& path);

}  // namespace kvferry::cli
