// The command line of `kvferry` itself: our long options, and nutcracker's and Dynomite's flags, so
// that service files keep working.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "config/model.h"
#include "runtime/config_source.h"

namespace kvferry::cli {

/// The flags for serving. A flag takes precedence over the same option in a file.
struct ServerFlags {
  std::vector<std::string> config_paths;  // If empty, the embedded store is served on `listen`.
  config::Endpoint listen{.host = "127.0.0.1", .port = 11211, .path = {}, .mode = {}};
  std::optional<std::uint64_t> store_memory_bytes;
  std::optional<std::uint32_t> workers;
  std::optional<config::IoEngine> io;
  std::optional<std::string> log_file;
  std::optional<base::LogLevel> log_level;
  std::string pid_file;
  std::string idle_flags;  // Flags of other programs that have no effect here, such as "-s -i".
};

/// What to do.
struct CommandLine {
  enum class Action : std::uint8_t { Serve, Check, Exit };
  Action action = Action::Serve;
  int exit_status = 0;  // Of Exit: the text has been printed.
  bool is_daemon = false;
  ServerFlags server;
};

CommandLine parse_command_line(int argc, char** argv);

/// Returns the configuration that `flags` describe.
runtime::ConfigSource config_source_of(const ServerFlags& flags);

}  // namespace kvferry::cli
