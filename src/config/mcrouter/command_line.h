// Parses mcrouter's command line.
//
// Threads: the main thread, because getopt_long() has global state.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/mcrouter/settings.h"
#include "core/base/result.h"

namespace kvferry::mcrouter {

struct CommandLine {
  Settings settings{};
  // One of these is set, unless the help or the version is wanted.
  std::string config_path{};
  std::string config_text{};
  std::string pid_file{};
  bool is_daemon = false;
  bool is_delete_log_off = false;
  bool allows_flush = false;
  bool misses_on_errors = false;
  bool wants_help = false;
  bool wants_version = false;
  bool wants_validation = false;
  bool wants_yaml = false;
  std::vector<std::string> warnings{};  // One for each flag that has no effect.
};

/// Without --listen-addresses, ports are bound on `any_host`, which is "::" or "0.0.0.0".
/// Errors: InvalidInput, with the flag and what it needs.
base::Result<CommandLine> parse_command_line(std::vector<std::string> arguments,
                                             std::string_view any_host);

std::string_view usage();

}  // namespace kvferry::mcrouter
