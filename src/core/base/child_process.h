// Starts other programs, and collects their exit status.
//
// Threads: any thread that may wait for the disk.
#pragma once

#include <optional>
#include <string>
#include <sys/types.h>
#include <vector>

#include "core/base/result.h"

namespace kvferry::base {

struct ChildCommand {
  std::string path{};
  std::vector<std::string> arguments{};  // The first one is the program's name.
  /// These become the child's descriptors 0, 1 and so on, so each must be above its own position.
  /// The child also inherits the standard streams that they do not replace, and nothing else.
  std::vector<int> descriptors{};
  /// The child gets a process session of its own, which a terminal's signals do not reach.
  bool has_own_session = false;
  std::vector<std::string>
      environment{};  // Settings such as "LC_ALL=C", which override this process's.
};

/// The child has an empty signal mask, and this process's environment without WATCHDOG_PID.
Result<pid_t> start_child(const ChildCommand& command);

/// Returns how the child has ended, such as "exited with status 1", or nothing while it runs.
/// After the former, `pid` may belong to another process.
std::optional<std::string> reap_child(pid_t pid);

}  // namespace kvferry::base
