// Entry point: decides between serving and the subcommands.
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <unistd.h>
#include <vector>

#include "cli/cli_check.h"
#include "cli/cli_config.h"
#include "cli/cli_explain.h"
#include "cli/command_line.h"
#include "cli/memcached_mode.h"
#include "cli/ring_command.h"
#include "cli/serve.h"

namespace {

/// The commands of `kvferry <word> ...`; a value is the exit status.
std::optional<int> run_word(std::string_view word, const std::vector<std::string>& arguments) {
  if (word == "check") {
    return kvferry::cli::run_check(arguments);
  }
  if (word == "config") {
    return kvferry::cli::run_config(arguments);
  }
  if (word == "explain") {
    return kvferry::cli::run_explain(arguments);
  }
  if (word == "memcached") {
    return kvferry::cli::run_memcached(arguments);
  }
  if (word == "ring") {
    return kvferry::cli::run_ring(arguments);
  }
  return std::nullopt;
}

/// Called through a link of that name, the program takes memcached's place.
bool is_called_memcached(std::string_view path) {
  return path.substr(path.find_last_of('/') + 1) == "memcached";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc > 0 && is_called_memcached(argv[0])) {
    return kvferry::cli::run_memcached(std::vector<std::string>(argv + 1, argv + argc));
  }
  if (argc > 1) {
    if (const auto status = run_word(argv[1], std::vector<std::string>(argv + 2, argv + argc))) {
      return *status;
    }
  }
  const kvferry::cli::CommandLine line = kvferry::cli::parse_command_line(argc, argv);
  switch (line.action) {
    case kvferry::cli::CommandLine::Action::Exit:
      return line.exit_status;
    case kvferry::cli::CommandLine::Action::Check:
      return kvferry::cli::run_check(kvferry::cli::CheckOptions{.paths = line.server.config_paths},
                                     stdout, stderr);
    case kvferry::cli::CommandLine::Action::Serve:
      break;
  }
  if (line.is_daemon && daemon(1, 0) != 0) {
    std::perror("kvferry: cannot run in the background");
    return 1;
  }
  return kvferry::cli::serve({.server = {.config = kvferry::cli::config_source_of(line.server)},
                              .pid_file = line.server.pid_file,
                              .ignored_flags = line.server.idle_flags});
}
