// `kvferry mcrouter` serves with mcrouter's command line and JSON.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <vector>

#include "config/server_loader.h"

namespace kvferry::cli {

/// Returns the exit status.
int run_mcrouter(const std::vector<std::string>& arguments);

/// Acts like config::load_server_files(), but also reads a file of mcrouter, with default flags.
config::LoadedServerFiles load_any_format(const std::vector<std::string>& paths);

}  // namespace kvferry::cli
