#include "server/cli/cli_config.h"

#include <fmt/format.h>
#include <string_view>

#include "config/document.h"
#include "config/loader.h"
#include "config/ring/dynomite_writer.h"
#include "config/server_loader.h"
#include "config/show.h"
#include "config/syntax/address_text.h"
#include "proxy/placement/server_label.h"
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

/// Gives each unnamed server the name from which its place is computed anyway. No key moves, and
/// none of another server moves when the address changes later. Returns whether it has named any.
bool name_servers(backend::PoolOptions& pool) {
  using enum placement::DistributionKind;
  const placement::PlacementOptions& rules = pool.placement;
  // The other distributions ignore names and addresses.
  const bool uses_names = rules.distribution == Ketama || rules.distribution == Modula ||
                          rules.distribution == Rendezvous;
  if (!uses_names || pool.topology.kind == backend::TopologyKind::Cluster) {
    return false;
  }
  const auto name_of =
      rules.distribution == Rendezvous ? placement::label_of
      : rules.distribution == Ketama && rules.naming == placement::KetamaNaming::Libmemcached
          ? placement::libmemcached_label_of
          : placement::point_label_of;
  bool has_named = false;
  for (placement::ServerOptions& server : pool.servers) {
    if (server.name.empty() && server.discovery == placement::Discovery::None) {
      server.name = name_of(server);
      has_named = true;
    }
  }
  return has_named;
}

/// Returns the text of `proxy` with named servers. `pool` is what that text loads as.
std::string with_named_servers(const FlagConfig& proxy, backend::PoolOptions pool) {
  std::string yaml = proxy.yaml;
  if (name_servers(pool)) {
    std::vector<std::string> entries;
    entries.reserve(pool.servers.size());
    for (const placement::ServerOptions& server : pool.servers) {
      entries.push_back(config::server_text(server, server.weight != 1));
    }
    const std::string list = config::yaml_flow_list(proxy.servers).text;
    yaml.replace(yaml.rfind(list), list.size(), config::yaml_flow_list(entries).text);
  }
  return yaml;
}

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
  const auto loaded = source.load();
  if (!loaded) {
    return fail_start(loaded.error().text());
  }
  const std::string yaml = with_named_servers(*proxy, loaded->model.pools.front().options);
  fmt::print("{}{}", yaml, yaml.ends_with('\n') ? "" : "\n");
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
  auto [loaded, node] = load_any_format(paths);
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
  for (config::PoolConfig& pool : loaded.model->pools) {
    // A ring node would take other names in its store's pool for another layout of its keys.
    if (!node || pool.name != node->node.store_name()) {
      name_servers(pool.options);
    }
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
