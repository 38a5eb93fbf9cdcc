// Daemon: runs the server in the background (-d), and reports the outcome of its start.
//
// The process that the operator started waits until the server in the background has started or
// failed. A start error therefore reaches the terminal and the exit status, and the listeners and
// the pid file exist when the command returns.
//
// The successor of an upgrade detaches too, and ends the waiting process just before it takes over.
// The service manager thus becomes its parent before it becomes the main process. When systemd 252
// stops a main process that had another parent at that time, it sends SIGKILL without waiting.
//
// Threads: the main thread. detach() must be called before any other thread starts.
#pragma once

#include <optional>
#include <string>
#include <sys/types.h>
#include <vector>

#include "core/base/result.h"
#include "core/net/socket.h"

namespace kvferry::cli {

/// Opens /dev/null in place of a closed standard stream, so that no socket gets its number.
void reserve_standard_streams();

/// Returns true if a running server has started this process to replace itself.
bool is_started_as_successor();
/// Returns true if the command line of the process `pid` names each of `paths`, in any spelling.
/// It returns false if `paths` is empty or that process is hidden.
bool is_started_with_files(pid_t pid, const std::vector<std::string>& paths);

class Daemon {
 public:
  struct Options {
    bool is_background = false;  // The child gets a session of its own.
    bool is_successor = false;   // The child is killed with the parent, until release_parent().
  };

  /// Forks. The parent gets the status with which it must exit, and the child gets nothing.
  base::Result<std::optional<int>> detach(Options options);
  /// Lets the parent exit with status 0, and waits until it has. It does nothing without a parent.
  void release_parent();
  /// Replaces the child's standard streams with /dev/null, and releases the parent.
  void report_started();

 private:
  net::Fd to_parent_;
  pid_t parent_ = 0;
};

}  // namespace kvferry::cli
