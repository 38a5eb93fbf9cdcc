// `kvferry reload PID` makes a running process reload its configuration, and waits for the outcome.
//
// The command sends SIGHUP with a random number, and the server sends the outcome as one datagram
// to the abstract Unix socket that has this number in its name. A reload therefore needs no
// setting, and any user with permission to signal the process can run the command.
//
// Threads: any.
#pragma once

#include <string>
#include <vector>

#include "core/base/result.h"

namespace kvferry::cli {

/// Returns the exit status, which the usage text describes.
int run_reload(const std::vector<std::string>& arguments);

/// Sends `outcome` to the command whose signal had `number`. A success holds the warnings, as
/// lines of text. It never blocks.
void send_reload_outcome(int number, const base::Result<std::string>& outcome);

}  // namespace kvferry::cli
