// SuccessorProcess: the child that a running process starts to replace itself.
//
// Threads: one.
#pragma once

#include <optional>
#include <string>
#include <sys/types.h>
#include <vector>

#include "core/base/result.h"

namespace kvferry::takeover {

struct SuccessorCommand {
  std::string path{};                    // Empty if the process cannot start a successor.
  std::vector<std::string> arguments{};  // The first one is the program's name.
  std::string obstacle{};                // If this is set, it says why no successor may be started.
};

/// Returns the command that started this process. The path is the one that was executed, with its
/// symbolic links unresolved, so it leads to whatever has been installed there since.
SuccessorCommand own_command(int argc, const char* const* argv);

/// The destructor leaves the child running.
class SuccessorProcess {
 public:
  /// Starts the child with this process's environment and standard streams, and no other
  /// descriptor.
  /// Requires: !is_running().
  base::Result<void> start(const SuccessorCommand& command);
  /// Returns true from start() until reap() has reported the child's end.
  bool is_running() const { return pid_ != 0; }
  pid_t pid() const { return pid_; }
  /// Returns how the child has ended, such as "exited with status 1", or nothing while it runs.
  std::optional<std::string> reap();
  /// Sends SIGKILL, if there is a child.
  void kill() const;

 private:
  pid_t pid_ = 0;
};

}  // namespace kvferry::takeover
