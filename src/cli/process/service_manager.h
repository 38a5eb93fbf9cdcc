// Reports the state of the process to a service manager such as systemd.
//
// Source:  sd_notify(3) and sd_watchdog_enabled(3).
// Threads: control.
#pragma once

#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace kvferry::cli {

/// Sends `state`, such as "READY=1", to the socket that NOTIFY_SOCKET names. It does nothing
/// without that variable.
base::Result<void> notify_service_manager(std::string_view state);

/// Returns how long the service manager waits for "WATCHDOG=1", if it watches this process.
std::optional<base::Micros> watchdog_timeout();

}  // namespace kvferry::cli
