// FlagConfig: a configuration that kvferry has composed from flags, such as --backend.
//
// The user has never seen its text, so its problems name the flag that each key came from.
//
// Threads: a plain value.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "config/problem.h"
#include "server/runtime/reload/config_source.h"

namespace kvferry::cli {

struct FlagConfig {
  struct Flag {
    std::string name;     // Such as "--listen".
    std::string value{};  // It holds no password.
  };

  /// Replaces the position of `problem`, and the keys in its texts, with flags.
  void restate(config::Problem& problem) const;
  /// Makes `source` load this configuration.
  void install(runtime::ConfigSource& source) const;

  std::string yaml{};
  std::map<std::string, Flag, std::less<>> flags{};  // By key.
  Flag main_flag{};                                  // For the other keys.
  std::vector<std::string> servers{};                // The entries of the text's list of servers.
  std::vector<std::string> backends{};               // The value of --backend for each of them.
};

}  // namespace kvferry::cli
