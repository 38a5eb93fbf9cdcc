// `kvferry copy`: its command line, its signals and its exit status. docs/moving.md is the manual.
//
// Threads: one.
#pragma once

#include <string>
#include <vector>

namespace kvferry::cli {

/// `arguments` follow the word "copy". Returns the exit status.
int run_copy(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
