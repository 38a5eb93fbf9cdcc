// `kvferry pool resize`: its command line, and the process around a ResizeJob.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <vector>

namespace kvferry::cli {

/// `words` follow the word `pool`. Returns the exit status.
int run_pool(const std::vector<std::string>& words);

}  // namespace kvferry::cli
