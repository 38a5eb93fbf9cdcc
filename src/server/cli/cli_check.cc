#include "server/cli/cli_check.h"

#include <algorithm>
#include <fmt/format.h>
#include <fstream>
#include <string_view>
#include <utility>

#include "config/mcrouter/loader.h"
#include "config/problem.h"
#include "config/server_loader.h"
#include "server/cli/exit_status.h"
#include "server/cli/start_check.h"

namespace kvferry::cli {
namespace {

constexpr std::string_view kCheckUsage =
    "usage: kvferry check [--json] [--strict] FILE|DIRECTORY...\n"
    "       kvferry check [--json] [--arg TEXT] FILE.lua...\n"
    "Reads the files as one configuration and reports what is wrong with it.\n"
    "It also reads the secrets and runs the Lua scripts that the files name.\n"
    "A secret or script that is missing here is a warning, or an error with --strict.\n"
    "Lua files are run as by `kvferry memcached`, with --arg in the place of proxy_arg.\n";

/// A file for the route library has a line that begins with a call of `routes`, and leaves the
/// proxy's own functions to the library.
bool is_for_route_library(const std::string& path) {
  std::ifstream file(path);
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

config::LoadedServer server_for_scripts(const CheckOptions& options) {
  const std::string& first = options.paths.front();
  const bool needs_library =
      options.paths.size() == 1 && !options.lua_argument && is_for_route_library(first);
  config::LoadedServer server;
  server.loaded.files = options.paths;
  server.loaded.model.emplace().process.lua =
      needs_library ? config::LuaOptions{.files = {"routelib"}, .argument = first}
                    : config::LuaOptions{.files = options.paths, .argument = options.lua_argument};
  return server;
}

/// Returns what is wrong with `arguments`, or an empty text.
std::string read_check_arguments(const std::vector<std::string>& arguments, CheckOptions& options) {
  bool words_are_paths = false;
  for (auto word = arguments.begin(); word != arguments.end(); ++word) {
    if (words_are_paths || !word->starts_with('-')) {
      options.paths.push_back(*word);
    } else if (*word == "--") {
      words_are_paths = true;
    } else if (*word == "--json") {
      options.json = true;
    } else if (*word == "--strict") {
      options.is_strict = true;
    } else if (*word == "--arg") {
      if (++word == arguments.end()) {
        return "--arg needs a value";
      }
      options.lua_argument = *word;
    } else if (*word != "-c") {  // People who know `-t -c FILE` type `check -c FILE`.
      return "unknown option '" + *word + "'";
    }
  }
  const auto is_script = [](const std::string& path) { return path.ends_with(".lua"); };
  // A valid configuration is one whatever its files are called.
  options.is_lua = options.lua_argument || (std::ranges::any_of(options.paths, is_script) &&
                                            !config::load_server(options.paths).loaded.model);
  if (options.is_lua && !std::ranges::all_of(options.paths, is_script)) {
    return "check YAML files without Lua files and --arg; they name their scripts under 'lua'";
  }
  options.is_strict = options.is_strict || options.is_lua;
  return options.paths.empty() ? "no file given" : "";
}

/// The result has a model only if no problem is an error.
config::Loaded load_and_check(const CheckOptions& options) {
  if (mcrouter::is_mcrouter_file(options.paths)) {
    return mcrouter::load_file(options.paths.front());
  }
  config::LoadedServer server =
      options.is_lua ? server_for_scripts(options) : config::load_server(options.paths);
  config::Loaded& loaded = server.loaded;
  if (!loaded.model || loaded.files.empty()) {
    return std::move(loaded);
  }
  const auto absence = options.is_strict ? config::Severity::Error : config::Severity::Warning;
  for (config::Problem& problem :
       check_start(*loaded.model, server.node, loaded.files.front(), absence)) {
    if (problem.severity == config::Severity::Error) {
      loaded.model.reset();
    }
    loaded.problems.push_back(std::move(problem));
  }
  return std::move(loaded);
}

}  // namespace

int run_check(const CheckOptions& options, std::FILE* out, std::FILE* err) {
  const config::Loaded loaded = load_and_check(options);
  if (options.json) {
    fmt::print(out, "{}", config::to_json(loaded.problems));
    return loaded.model ? 0 : 1;
  }
  fmt::print(err, "{}", loaded.text());
  const std::string_view verdict = loaded.model ? "ok" : "invalid";
  for (const std::string& path : options.paths) {
    fmt::print(err, "{}: configuration file '{}' syntax is {}\n", options.program, path, verdict);
  }
  return loaded.model ? 0 : 1;
}

int run_check(const std::vector<std::string>& arguments) {
  const auto is_help = [](const std::string& word) { return word == "-h" || word == "--help"; };
  if (std::any_of(arguments.begin(), std::ranges::find(arguments, "--"), is_help)) {
    fmt::print(stdout, "{}", kCheckUsage);
    return 0;
  }
  CheckOptions options;
  if (const std::string problem = read_check_arguments(arguments, options); !problem.empty()) {
    fmt::print(stderr, "kvferry check: {}\n{}", problem, kCheckUsage);
    return kExitUsage;
  }
  return run_check(options, stdout, stderr);
}

}  // namespace kvferry::cli
