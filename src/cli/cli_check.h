// `kvferry check FILE...`, also reached as `-t -c FILE`: is a configuration right, and if not, why?
//
// It loads the files and then tries what they name (start_check.h).
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdio>
#include <string>
#include <vector>

namespace kvferry::cli {

struct CheckOptions {
  std::vector<std::string> paths;  // Files and directories, together one configuration.
  bool json = false;               // Print the problems as a JSON array on `out` instead.
  bool is_strict = false;          // A secret or script that is missing here is an error.
  std::string program = "kvferry";
};

/// Prints problems and then the verdict in nutcracker's words on `err`. Gives the exit status: 0
/// when the configuration can be used, else 1.
int run_check(const CheckOptions& options, std::FILE* out, std::FILE* err);

/// The command line behind the word `check`. Exit status 2 when it cannot be understood.
int run_check(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
