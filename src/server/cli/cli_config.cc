#include "server/cli/cli_config.h"

#include <fmt/format.h>
#include <string_view>

#include "config/document.h"
#include "config/loader.h"
#include "config/ring/dynomite_writer.h"
#include "config/server_loader.h"
#include "config/show.h"
#include "server/cli/backend_flags.h"
#include "server/cli/command_line.h"
#include "server/cli/mcrouter_mode.h"
#include "server/cli/serve.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

constexpr std::string_view kConfigUsage =
    "usage: kvferry config show -c FILE      every setting, defaults included\n"
    "       kvferry config convert -c FILE   the file in kvferry's own form\n"
    "       kvferry config convert [--listen ADDRESS] --backend ADDRESS...\n"
    "                                        the file that does what these flags do\n"
    "       kvferry config keys               the reference of all keys, in Markdown\n";

int convert_backends(const Subcommand& command, const std::string& listen,
                     const std::vector<std::string>& backends) {
  const std::optional<config::Endpoint> endpoint = parse_listen_flag(listen);
  if (!endpoint) {
    return command.refuse("--listen must be host:port, :port, [v6]:port or /path");
  }
  const base::Result<FlagConfig> proxy = describe_proxy(*endpoint, backends);
  if (!proxy) {
    return fail_start(proxy.error().text());
  }
  runtime::ConfigSource source;
  proxy->install(source);
  if (const auto loaded = source.load(); !loaded) {
    return fail_start(loaded.error().text());
  }
  fmt::print("{}{}", proxy->yaml, proxy->yaml.ends_with('\n') ? "" : "\n");
  return 0;
}

}  // namespace

int run_config_show(const std::vector<std::string>& paths, std::FILE* out, std::FILE* err) {
  const auto [loaded, node] = load_any_format(paths);
  if (!loaded.model) {
    fmt::print(err, "{}", loaded.text());
    return 1;
  }
  fmt::print(out, "{}",
             node ? config::node_to_yaml(*node, *loaded.model)
                  : config::to_yaml(*loaded.model, config::YamlForm::Everything));
  return 0;
}

int run_config_convert(const std::vector<std::string>& paths, std::FILE* out, std::FILE* err) {
  const auto [loaded, node] = load_any_format(paths);
  if (!loaded.model) {
    fmt::print(err, "{}", loaded.text());
    return 1;
  }
  if (loaded.model->process.has_expanded_files) {
    fmt::print(err, "{}",
               "kvferry config: cannot convert a file with 'expand_env: true', because the result "
               "would have the values of its variables; use 'config show' to see those\n");
    return 1;
  }
  for (const config::Problem& problem : loaded.problems) {
    // A line break in a name would end the comment.
    const std::string line = config::headline(problem);
    fmt::print(out, "# {} {}\n", problem.code, config::printable(line, line.size()));
  }
  constexpr auto kForm = config::YamlForm::Changes;
  constexpr auto kSecrets = config::Secrets::Kept;
  fmt::print(out, "{}",
             node ? config::node_to_yaml(*node, *loaded.model, kForm, kSecrets)
                  : config::to_yaml(*loaded.model, kForm, kSecrets));
  return 0;
}

int run_config(const std::vector<std::string>& arguments) {
  std::vector<std::string> paths;
  std::vector<std::string> backends;
  std::string listen;
  const Subcommand command{
      "config", std::string(kConfigUsage),
      with_config_options({{"--backend", &backends}, {"--listen", &listen}}, paths)};
  if (const std::optional<int> status = command.parse(arguments, paths)) {
    return *status;
  }
  const std::string what = paths.empty() ? "" : paths.front();
  if (what == "keys" && paths.size() == 1) {
    fmt::print(stdout, "{}", config::configuration_document());
    return 0;
  }
  if (what != "show" && what != "convert") {
    return command.refuse("expected show, convert or keys");
  }
  paths.erase(paths.begin());
  if (what == "convert" && !backends.empty()) {
    backends.insert(backends.end(), paths.begin(), paths.end());
    return convert_backends(
        command, listen.empty() ? fmt::format("127.0.0.1:{}", kDefaultProxyPort) : listen,
        backends);
  }
  if (!backends.empty() || !listen.empty()) {
    return command.refuse("--backend goes only with convert, and --listen only with --backend");
  }
  if (paths.empty()) {
    return command.refuse("no configuration given; add -c FILE");
  }
  return what == "show" ? run_config_show(paths, stdout, stderr)
                        : run_config_convert(paths, stdout, stderr);
}

}  // namespace kvferry::cli
