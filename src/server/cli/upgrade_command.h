// `kvferry upgrade SOCKET`: asks the running process to start its successor, and waits for the
// outcome.
#pragma once

#include <string>
#include <vector>

namespace kvferry::cli {

/// Returns 0 once the successor serves, 1 if the upgrade failed, 2 for a usage error, and 3 if no
/// process listens on the socket.
int run_upgrade(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
