// Runs a Server as the whole process, with signals, resource limits, a pid file and standard error.
//
// Threads: the main thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "server/runtime/server.h"

namespace kvferry::cli {

struct ServeOptions {
  runtime::ServerOptions server{};  // serve() sets clients_max and the callbacks.
  std::string pid_file{};
  std::string
      log_file{};  // From the command line. It gets the errors of an unusable configuration.
  bool is_daemon = false;
  std::vector<std::string> warnings{};  // About the command line; each becomes a line of the log.
  std::function<void(const runtime::Server&)> on_started{};  // Runs once the listeners are bound.
};

/// Serves until a signal or the `shutdown` command ends the server. Returns the exit status.
int serve(ServeOptions options);

/// Prints why the server cannot start to standard error, and returns the exit status for that.
int fail_start(const std::string& reason);

}  // namespace kvferry::cli
