#include "server/cli/cli_check.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fstream>
#include <sstream>
#include <string_view>
#include <utility>

#include "config/mcrouter/loader.h"
#include "config/problem.h"
#include "config/server_loader.h"
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "lua/script_file.h"
#include "server/cli/cli_against.h"
#include "server/cli/start_check.h"
#include "server/cli/subcommand.h"
#include "server/runtime/fleet/key_moves.h"

namespace kvferry::cli {
namespace {

constexpr std::string_view kCheckUsage =
    "usage: kvferry check [--json] [--strict] [--against OLD] FILE|DIRECTORY...\n"
    "       kvferry check [--json] [--strict] [--against OLD] [--arg TEXT] FILE.lua...\n"
    "Reads the files as one configuration and reports what is wrong with it.\n"
    "It also reads the secrets and runs the Lua scripts that the files name.\n"
    "A secret or script that is missing here is a warning, or an error with --strict.\n"
    "Lua files are run as by `kvferry memcached`, with --arg in the place of proxy_arg.\n"
    "--against prints the share of each pool's keys that get another server than with OLD.\n"
    "Keys that leave a server which stays are a warning, or an error with --strict.\n";

/// A file for the route library usually has a line that begins with a call of `routes`, and leaves
/// the proxy's own functions to the library.
bool seems_for_route_library(const std::string& path) {
  const base::Result<std::string> text = base::read_text_file(path, lua::kDecodedScriptBytesMax);
  std::istringstream file(text ? *text : std::string());
  bool has_routes = false;
  for (std::string line; std::getline(file, line);) {
    line.resize(std::min(line.size(), line.find("--")));
    std::erase_if(line, [](char letter) { return letter == ' ' || letter == '\t'; });
    if (line.find("mcp_config_pools") != std::string::npos) {
      return false;
    }
    has_routes = has_routes || line.starts_with("routes{") || line.starts_with("routes(");
  }
  return has_routes;
}

config::LoadedServer server_for_scripts(const CheckOptions& options, bool needs_library) {
  const std::string& first = options.paths.front();
  config::LoadedServer server;
  server.loaded.files = options.paths;
  server.loaded.model.emplace().process.lua =
      needs_library ? config::LuaOptions{.files = {"routelib"}, .argument = first}
                    : config::LuaOptions{.files = options.paths, .argument = options.lua_argument};
  return server;
}

/// Decides whether the files are Lua scripts. Returns what is wrong with `options`, if anything.
std::string settle_check_options(CheckOptions& options) {
  const auto is_script = [](const std::string& path) {
    return path.size() >= 4 &&
           base::equals_any_case(std::string_view(path).substr(path.size() - 4), ".lua");
  };
  // Files that load as a configuration are not scripts, even if their names end in .lua.
  options.is_lua = options.lua_argument || (std::ranges::any_of(options.paths, is_script) &&
                                            !config::load_server(options.paths).loaded.model);
  if (options.is_lua && !std::ranges::all_of(options.paths, is_script)) {
    return "check YAML files without Lua files and --arg; they name their scripts under 'lua'";
  }
  return options.paths.empty() ? "no file given" : "";
}

config::Loaded check_server(const CheckOptions& options, config::LoadedServer server) {
  config::Loaded& loaded = server.loaded;
  if (!loaded.model || loaded.files.empty()) {
    return std::move(loaded);
  }
  const auto absence =
      options.is_strict || options.is_lua ? config::Severity::Error : config::Severity::Warning;
  std::ranges::move(check_start(*loaded.model, server.node, loaded.files.front(), absence),
                    std::back_inserter(loaded.problems));
  for (config::Problem& problem : loaded.problems) {
    if (problem.code == "W34") {
      problem.severity = absence;  // A host with such a prefix can never resolve.
    }
    if (problem.severity == config::Severity::Error) {
      loaded.model.reset();
    }
  }
  return std::move(loaded);
}

/// The result has a model only if no problem is an error.
config::Loaded load_and_check(const CheckOptions& options) {
  if (mcrouter::is_mcrouter_file(options.paths)) {
    return mcrouter::load_file(options.paths.front());
  }
  if (!options.is_lua) {
    return check_server(options, config::load_server(options.paths));
  }
  // A single file is right if the server runs it with or without the route library. Its text only
  // decides which is tried first, and so whose errors are reported.
  const bool is_single = options.paths.size() == 1 && !options.lua_argument;
  const bool is_library_first = is_single && seems_for_route_library(options.paths.front());
  config::Loaded first = check_server(options, server_for_scripts(options, is_library_first));
  if (first.model || !is_single) {
    return first;
  }
  config::Loaded second = check_server(options, server_for_scripts(options, !is_library_first));
  return std::move(second.model ? second : first);
}

/// Returns a problem for each pool, or the errors that prevent the comparison with the old files.
std::vector<config::Problem> check_against(const CheckOptions& options,
                                           const config::Model& model) {
  CheckOptions old_options{.paths = options.old_paths};
  std::string obstacle = settle_check_options(old_options);
  if (obstacle.empty()) {
    old_options.lua_argument = old_options.is_lua ? options.lua_argument : std::nullopt;
    config::Loaded old = load_and_check(old_options);
    if (!old.model) {
      std::erase_if(old.problems, [](const config::Problem& problem) {
        return problem.severity != config::Severity::Error;
      });
      return std::move(old.problems);
    }
    auto compared =
        compare_placements(*old.model, model, options.paths.front(),
                           options.is_strict ? config::Severity::Error : config::Severity::Warning);
    if (compared) {
      return std::move(compared).value();
    }
    obstacle = compared.error().text();
  }
  return {{.code = "E-lua",
           .where = {.file = options.old_paths.front()},
           .message = "cannot compare the pools: " + obstacle}};
}

}  // namespace

std::optional<std::string> advise_on_scripts(const std::vector<std::string>& paths) {
  CheckOptions options{.paths = paths};
  if (!settle_check_options(options).empty() || !options.is_lua || !std::ifstream(paths.front())) {
    return std::nullopt;
  }
  const std::string_view library =
      paths.size() == 1 && seems_for_route_library(paths.front()) ? "routelib,proxy_arg=" : "";
  return fmt::format(
      "to run a Lua script, write kvferry memcached -l 127.0.0.1:22122 -o proxy_config={}{}",
      library, shell_word(fmt::to_string(fmt::join(paths, ":"))));
}

int run_check(const CheckOptions& options, std::FILE* out, std::FILE* err) {
  config::Loaded loaded = load_and_check(options);
  const std::vector<config::Problem> moves = loaded.model && !options.old_paths.empty()
                                                 ? check_against(options, *loaded.model)
                                                 : std::vector<config::Problem>();
  const bool is_good = loaded.model && std::ranges::count(moves, config::Severity::Error,
                                                          &config::Problem::severity) == 0;
  if (options.json) {
    loaded.problems.insert(loaded.problems.end(), moves.begin(), moves.end());
    fmt::print(out, "{}", config::to_json(loaded.problems));
    return is_good ? 0 : 1;
  }
  fmt::print(err, "{}", loaded.text());
  const std::string_view verdict = loaded.model ? "ok" : "invalid";
  for (const std::string& path : options.paths) {
    fmt::print(err, "{}: configuration file '{}' syntax is {}\n", options.program, path, verdict);
  }
  for (const config::Problem& problem : moves) {
    const bool is_share =
        problem.severity == config::Severity::Notice || problem.code == runtime::kKeyMoveCode;
    fmt::print(is_share ? out : err, "{}", config::to_text(problem));
  }
  return is_good ? 0 : 1;
}

int run_check(const std::vector<std::string>& arguments) {
  CheckOptions options;
  std::vector<std::string> lua_arguments;
  const Subcommand command{"check", std::string(kCheckUsage),
                           with_config_options({{"--json", &options.json},
                                                {"--strict", &options.is_strict},
                                                {"--arg", &lua_arguments},
                                                {"--against", &options.old_paths}},
                                               options.paths)};
  if (const std::optional<int> status = command.parse(arguments, options.paths)) {
    return *status;
  }
  if (!lua_arguments.empty()) {
    options.lua_argument = lua_arguments.back();
  }
  if (const std::string mistake = settle_check_options(options); !mistake.empty()) {
    return command.refuse(mistake);
  }
  return run_check(options, stdout, stderr);
}

}  // namespace kvferry::cli
