// Connects an upgrade in place to what belongs to the process: the pid file and the service
// manager.
#pragma once

#include <optional>

#include "cli/process/pid_file.h"
#include "runtime/takeover/takeover_context.h"

namespace kvferry::cli {

/// Sets the callbacks of `options`. `pid_file` must outlive the server.
///
/// With KVFERRY_TEST_HOOKS=1, a new process stops itself with SIGSTOP after the step of the
/// handover that KVFERRY_TAKEOVER_STOP names.
void connect_takeover(runtime::TakeoverOptions& options, std::optional<PidFile>& pid_file);

}  // namespace kvferry::cli
