// This header parses the options of `kvferry` itself. It also accepts nutcracker's and Dynomite's
// flags, so that their service files keep working.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/log.h"
#include "server/cli/program_name.h"
#include "server/runtime/reload/config_source.h"

namespace kvferry::cli {

struct ServeOptions;

inline constexpr std::uint16_t kNutcrackerStatsPort = 22222;
inline constexpr std::uint16_t kDefaultProxyPort = 22121;
inline constexpr std::uint16_t kDefaultRedisPort = 6379;

/// The flags for serving. A flag takes precedence over the same option in a file.
struct ServerFlags {
  std::vector<std::string> config_paths;  // If empty, one pool is served on `listen`.
  std::vector<std::string> backends;  // That pool's servers. If empty, it is the embedded store.
  std::vector<std::string> replaced_config_paths;  // A later -c has taken their place.
  config::Endpoint listen{.host = "127.0.0.1", .port = 11211, .path = {}, .mode = {}};
  std::string data_directory;  // If set, the store is durable.
  std::string password_file;
  std::uint32_t listen_count = 0;  // How often --listen was given.
  std::optional<config::Endpoint> admin;
  std::optional<std::uint64_t> store_memory_bytes;
  std::optional<std::uint32_t> workers;
  std::optional<config::IoEngine> io;
  std::optional<std::string> log_file;
  std::string default_log_file;  // Used if neither a flag nor the configuration names one.
  std::optional<base::LogLevel> log_level;
  std::string pid_file;
  // Either of these opens nutcracker's stats port.
  std::optional<std::uint16_t> stats_port;  // 0 if the value of -s is not a port.
  std::optional<std::string> stats_host;
  std::string idle_flags;  // Flags of other programs that have no effect here, such as "-m -i".

  bool describes_store() const { return !data_directory.empty() || !password_file.empty(); }
};

struct CommandLine {
  enum class Action : std::uint8_t { Serve, Check, Exit };
  Program program = Program::Kvferry;
  Action action = Action::Serve;
  int exit_status = 0;  // For Exit. Any message has already been printed.
  bool is_daemon = false;
  ServerFlags server;
};

/// Reads the value of --listen or --admin, in which `:PORT` stands for all IPv4 interfaces.
std::optional<config::Endpoint> parse_listen_flag(const std::string& text);

/// Takes the arguments of main(). It uses the global state of getopt_long(), so call it only once.
CommandLine parse_command_line(int argc, char** argv);

/// Returns the configuration that `flags` describe, apart from `backends` (backend_flags.h).
runtime::ConfigSource config_source_of(const ServerFlags& flags);

/// Returns what serve() needs for `line`, with a warning for each flag that cannot take effect.
ServeOptions serve_options_of(const CommandLine& line);

}  // namespace kvferry::cli
