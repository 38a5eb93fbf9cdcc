// Makes changes of directories survive a power failure.
//
// Threads: any thread but a worker, because the call waits for the disk.
#pragma once

#include <string>

namespace kvferry::base {

/// Calls fsync for the directory that holds `path`, after `path` was created or renamed. Returns 0
/// or an errno value. A directory that does not permit or support the call counts as a success.
int sync_parent_directory(const std::string& path);

}  // namespace kvferry::base
