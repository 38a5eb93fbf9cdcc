// `kvferry check FILE...` and `-t -c FILE` report the problems of a configuration. They load the
// files, and then try the secrets and scripts that those name (start_check.h).
//
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdio>
#include <optional>
#include <string>
#include <vector>

namespace kvferry::cli {

struct CheckOptions {
  std::vector<std::string> paths;  // Files and directories, together one configuration.
  bool json = false;               // Print the problems as a JSON array on `out` instead.
  bool is_strict = false;          // A secret or script that is missing here is an error.
  std::string program = "kvferry";
  bool is_lua = false;  // The paths are scripts, as for memcached's proxy_config.
  std::optional<std::string> lua_argument{};
  /// The configuration that `paths` will replace. With `is_strict`, keys that leave a server which
  /// stays are an error.
  std::vector<std::string> old_paths{};
};

/// Prints the problems, and then the verdict in nutcracker's words, to `err`. Returns the exit
/// status: 0 if there is no error, and otherwise 1. The shares of moved keys go to `out`.
int run_check(const CheckOptions& options, std::FILE* out, std::FILE* err);

/// Takes the arguments after `check`. Returns the exit status, which is 2 for a usage error.
int run_check(const std::vector<std::string>& arguments);

/// If `paths` are Lua scripts instead of a configuration, returns a sentence with the command that
/// runs them.
std::optional<std::string> advise_on_scripts(const std::vector<std::string>& paths);

}  // namespace kvferry::cli
