#include "cli/cli_check.h"

#include <fmt/format.h>
#include <string_view>
#include <utility>

#include "cli/exit_status.h"
#include "cli/start_check.h"
#include "config/problem.h"
#include "config/server_loader.h"

namespace kvferry::cli {
namespace {

constexpr std::string_view kCheckUsage =
    "usage: kvferry check [--json] [--strict] FILE|DIRECTORY...\n"
    "Reads the files as one configuration and reports what is wrong with it.\n"
    "It also reads the secrets and runs the Lua scripts that the files name.\n"
    "A secret or script that is missing here is a warning, or an error with --strict.\n";

/// The result has a model only if no problem is an error.
config::Loaded load_and_check(const CheckOptions& options) {
  config::LoadedServer server = config::load_server(options.paths);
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
  CheckOptions options;
  bool words_are_paths = false;
  for (const std::string& word : arguments) {
    if (!words_are_paths && word == "--") {
      words_are_paths = true;
    } else if (!words_are_paths && word == "--json") {
      options.json = true;
    } else if (!words_are_paths && word == "--strict") {
      options.is_strict = true;
    } else if (!words_are_paths && word == "-c") {
      continue;  // The file follows; `check -c FILE` is what hands used to `-t -c FILE` type.
    } else if (!words_are_paths && (word == "-h" || word == "--help")) {
      fmt::print(stdout, "{}", kCheckUsage);
      return 0;
    } else if (!words_are_paths && word.starts_with('-')) {
      fmt::print(stderr, "kvferry check: unknown option '{}'\n{}", word, kCheckUsage);
      return kExitUsage;
    } else {
      options.paths.push_back(word);
    }
  }
  if (options.paths.empty()) {
    fmt::print(stderr, "kvferry check: no file given\n{}", kCheckUsage);
    return kExitUsage;
  }
  return run_check(options, stdout, stderr);
}

}  // namespace kvferry::cli
