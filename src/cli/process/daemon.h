// Daemon: runs the server in the background (-d), and reports the outcome of its start.
//
// The process that the operator started waits until the server in the background has started or
// failed. A start error therefore reaches the terminal and the exit status, and the listeners and
// the pid file exist when the command returns.
//
// Threads: the main thread. detach() must be called before any other thread starts.
#pragma once

#include <optional>

#include "base/result.h"
#include "net/socket.h"

namespace kvferry::cli {

/// Opens /dev/null in place of a closed standard stream, so that no socket gets its number.
void reserve_standard_streams();

class Daemon {
 public:
  /// Forks. The parent gets the status with which it must exit, and the child gets nothing.
  base::Result<std::optional<int>> detach();
  /// Replaces the child's standard streams with /dev/null, and lets the parent exit with status 0.
  /// It does nothing unless detach() was called.
  void report_started();

 private:
  net::Fd to_parent_;
};

}  // namespace kvferry::cli
