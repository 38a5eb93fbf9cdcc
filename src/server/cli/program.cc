#include "server/cli/program.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/mcrouter/loader.h"
#include "core/takeover/successor_process.h"
#include "server/cli/backend_flags.h"
#include "server/cli/cli_check.h"
#include "server/cli/cli_config.h"
#include "server/cli/command_line.h"
#include "server/cli/copy/copy_command.h"
#include "server/cli/explain/cli_explain.h"
#include "server/cli/mcrouter_mode.h"
#include "server/cli/memcached/memcached_mode.h"
#include "server/cli/program_name.h"
#include "server/cli/reload_command.h"
#include "server/cli/resize/resize_command.h"
#include "server/cli/ring/ring_command.h"
#include "server/cli/serve.h"
#include "server/cli/upgrade_command.h"

namespace kvferry::cli {
namespace {

/// Runs `kvferry WORD ...`, and returns its exit status, or nothing if `word` is no subcommand.
std::optional<int> run_word(std::string_view word, const std::vector<std::string>& arguments) {
  if (word == "check") {
    return run_check(arguments);
  }
  if (word == "config") {
    return run_config(arguments);
  }
  if (word == "copy") {
    return run_copy(arguments);
  }
  if (word == "explain") {
    return run_explain(arguments);
  }
  if (word == "mcrouter") {
    return run_mcrouter(arguments);
  }
  if (word == "memcached") {
    return run_memcached(arguments);
  }
  if (word == "pool") {
    return run_pool(arguments);
  }
  if (word == "reload") {
    return run_reload(arguments);
  }
  if (word == "ring") {
    return run_ring(arguments);
  }
  if (word == "upgrade") {
    return run_upgrade(arguments);
  }
  return std::nullopt;
}

/// Rewrites `help [COMMAND...]` and `version` as the options that do the same.
void spell_as_options(std::span<char*> words) {
  static auto help = std::to_array("--help");
  static auto version = std::to_array("--version");
  if (std::string_view(words.front()) == "help") {
    std::ranges::rotate(words, words.begin() + 1);
    words.back() = help.data();
  } else if (std::string_view(words.front()) == "version") {
    words.front() = version.data();
  }
}

}  // namespace

int run_program(int argc, char** argv) {
  if (argc > 0 && program_called(argv[0]) == Program::Memcached) {
    return run_memcached(std::vector<std::string>(argv + 1, argv + argc));
  }
  if (argc > 0 && program_called(argv[0]) == Program::Mcrouter) {
    return run_mcrouter(std::vector<std::string>(argv + 1, argv + argc));
  }
  if (argc > 1) {
    spell_as_options({argv + 1, argv + argc});
    if (const auto status = run_word(argv[1], std::vector<std::string>(argv + 2, argv + argc))) {
      return *status;
    }
  }
  // Parsing may reorder the arguments.
  auto successor = takeover::own_command(argc, argv);
  const CommandLine line = parse_command_line(argc, argv);
  if (line.action != CommandLine::Action::Exit &&
      mcrouter::is_mcrouter_file(line.server.config_paths)) {
    return fail_start(
        "this is a file for mcrouter; run 'kvferry mcrouter -p PORT -f FILE', or convert it with "
        "'kvferry config convert -c FILE'");
  }
  switch (line.action) {
    case CommandLine::Action::Exit:
      return line.exit_status;
    case CommandLine::Action::Check:
      return run_check(CheckOptions{.paths = line.server.config_paths,
                                    .program = std::string(name_of(line.program))},
                       stdout, stderr);
    case CommandLine::Action::Serve:
      break;
  }
  if (const auto advice = advise_on_scripts(line.server.config_paths)) {
    return fail_start("-c reads YAML files; " + *advice);
  }
  ServeOptions options = serve_options_of(line);
  if (!line.server.backends.empty()) {
    const auto proxy = describe_proxy(line.server.listen, line.server.backends);
    if (!proxy) {
      return fail_start(proxy.error().text());
    }
    proxy->install(options.server.config);
  }
  options.server.takeover.successor = std::move(successor);
  return serve(std::move(options));
}

}  // namespace kvferry::cli
