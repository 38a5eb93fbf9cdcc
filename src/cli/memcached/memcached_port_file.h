// The file in which memcached reports its ports, if the variable MEMCACHED_PORT_FILENAME names one.
// Test harnesses start the server with `-p -1` and wait for this file to appear.
#pragma once

#include <span>
#include <string>

#include "base/result.h"
#include "runtime/reload/plan.h"

namespace kvferry::cli {

/// Writes a line such as "TCP INET: 11211" for each TCP listener. The file appears complete or not
/// at all. Errors: System.
base::Result<void> write_port_file(const std::string& path,
                                   std::span<const runtime::ListenerPlan> listeners);

}  // namespace kvferry::cli
