// Drops root privileges, for `run_as` and memcached's -u.
//
// Threads: call it before any other thread starts.
#pragma once

#include <string>

#include "core/base/result.h"

namespace kvferry::cli {

/// Makes the process run as `user`. It does nothing if `user` is empty or the process is not root.
/// It first lets the user write `pid_file`, which may be empty.
/// Errors: NotFound, System.
base::Result<void> change_user(const std::string& user, const std::string& pid_file);

/// Returns true if `user` exists and the process runs as that user.
bool is_running_as(const std::string& user);

}  // namespace kvferry::cli
