#include "server/cli/backend_flags.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fmt/format.h>
#include <iterator>
#include <optional>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>

#include "config/problem.h"
#include "config/syntax/address_text.h"
#include "config/syntax/secret.h"
#include "config/syntax/yaml_text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/redis_log/redis_words.h"
#include "server/cli/redis_connection.h"

namespace kvferry::cli {
namespace {

constexpr base::Seconds kBackendProbeTimeout{2};
/// Servers that were started together with kvferry get this long to open their ports.
constexpr base::Seconds kBackendStartWait{5};
constexpr base::Millis kBackendProbeInterval{100};

/// What a Redis server says about itself.
struct ProbedBackend {
  std::string address{};
  std::string mode{};  // "standalone", "cluster" or "sentinel".
  bool is_replica = false;
  bool needs_login = false;
  std::vector<std::string> masters{};  // The masters that a Sentinel monitors.
};

base::Error backend_error(const std::string& text) {
  return {base::ErrorCode::InvalidInput, "--backend: " + config::printable(text, text.size())};
}

/// Returns `backend` with its login, if it has one, replaced by `replacement`.
std::string replace_login(std::string backend, std::string_view replacement) {
  const std::size_t begin = config::scheme_of(backend).prefix.size();
  const std::size_t at = backend.rfind('@');
  const bool is_path =
      backend.starts_with("unix:") || std::string_view(backend).substr(begin).starts_with('/');
  return at == std::string::npos || is_path ? backend
                                            : backend.replace(begin, at + 1 - begin, replacement);
}

std::string shown_backend(const std::string& backend) {
  return replace_login(backend, "***@");
}

base::Error backend_error(const std::string& backend, std::string_view text) {
  const std::string shown = shown_backend(backend);
  return {base::ErrorCode::InvalidInput,
          fmt::format("--backend {}: {}", config::printable(shown, shown.size()), text)};
}

/// Whether a configuration would read `password` as the name of a file or variable.
bool names_secret(const std::string& password) {
  return config::parse_secret(password).kind != config::Secret::Kind::Text;
}

std::vector<std::string> list_masters(RedisConnection& sentinel) {
  const std::string reply = sentinel.call({"SENTINEL", "MASTERS"});
  std::vector<std::string_view> masters;
  if (!resp::split_array(reply, masters)) {
    sentinel.reject("SENTINEL MASTERS", reply);
  }
  std::vector<std::string> names;
  names.reserve(masters.size());
  for (const std::string_view master : masters) {
    names.emplace_back(resp::bulk_of(convergence::value_named(master, "name")).value_or(""));
  }
  return names;
}

/// Logs in only if the server refuses INFO, because a Sentinel often lacks its servers' password.
base::Result<ProbedBackend> probe_backend(const RedisUrl& url) {
  RedisConnection server({.host = url.host, .port = url.port},
                         {.socket = {.timeout = kBackendProbeTimeout}});
  std::string reply = server.call({"INFO"});
  ProbedBackend found{.address = host_and_port(url), .needs_login = reply.starts_with('-')};
  if (found.needs_login) {
    server.log_in(url);
    reply = server.call({"INFO"});
  }
  if (!reply.starts_with('$')) {
    server.reject("INFO", reply);
  }
  const std::string_view info = resp::bulk_of(reply).value_or("");
  found.mode = "standalone";
  for (const std::string_view field : {"redis_mode", "server_mode"}) {
    if (const std::string_view mode = resp::info_field(info, field); !mode.empty()) {
      found.mode = mode;
    }
  }
  found.is_replica = found.mode == "standalone" && resp::info_field(info, "role") == "slave";
  if (found.mode == "sentinel") {
    found.masters = list_masters(server);
  }
  if (!server.is_sound()) {
    return backend_error(
        fmt::format("cannot ask {} whether it is a server, a cluster node or a Sentinel: {}. "
                    "With a configuration file (-c), kvferry starts without asking",
                    found.address, server.error()));
  }
  return found;
}

/// Returns the servers that answer, of which there is at least one.
base::Result<std::vector<ProbedBackend>> probe_backends(const std::vector<RedisUrl>& urls) {
  const auto deadline = std::chrono::steady_clock::now() + kBackendStartWait;
  std::vector<ProbedBackend> answers;
  for (;;) {
    for (const RedisUrl& url : urls) {
      auto answer = probe_backend(url);
      if (answer) {
        answers.push_back(std::move(answer).value());
      } else if (answers.empty() && &url == &urls.back() &&
                 std::chrono::steady_clock::now() >= deadline) {
        return std::move(answer).error();
      }
    }
    if (!answers.empty()) {
      return answers;
    }
    std::this_thread::sleep_for(kBackendProbeInterval);
  }
}

base::Result<void> check_one_pool(const std::vector<ProbedBackend>& answers, bool has_several) {
  const ProbedBackend& first = answers.front();
  for (const ProbedBackend& one : answers) {
    if (one.mode != first.mode) {
      return backend_error(fmt::format("{} runs in {} mode, but {} in {} mode; list one kind",
                                       first.address, first.mode, one.address, one.mode));
    }
    if (one.is_replica && has_several) {
      return backend_error(one.address +
                           " is a replica, so it cannot hold a share of the keys; list only "
                           "primaries, or use 'groups' in a configuration file (-c)");
    }
    if (one.mode == "sentinel" && (one.masters.size() != 1 || one.masters != first.masters)) {
      return backend_error(
          fmt::format("the Sentinels must monitor one and the same master, and {} has {}; choose "
                      "with 'masters' in a configuration file (-c)",
                      one.address, config::yaml_flow_list(one.masters).text));
    }
  }
  return {};
}

base::Result<std::vector<RedisUrl>> parse_backend_urls(const std::vector<std::string>& backends) {
  const auto login_of = [](const RedisUrl& url) {
    return std::tuple(url.user, url.password, url.database.value_or(0));
  };
  std::vector<RedisUrl> urls;
  for (const std::string& backend : backends) {
    auto url = parse_redis_url(backend);
    if (!url || url->uses_tls) {
      return backend_error(
          backend,
          fmt::format("write address {} as redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], "
                      "because this is a Redis pool",
                      urls.size() + 1));
    }
    urls.push_back(std::move(url).value());
    if (login_of(urls.back()) != login_of(urls.front())) {
      return backend_error(backend, "all addresses must have the same user, password and database");
    }
  }
  if (names_secret(urls.front().password)) {
    return backend_error("put a password that begins with 'file:' or 'env:' in REDISCLI_AUTH");
  }
  return urls;
}

void add_pool_key(config::YamlEntries& pool, const std::string& key, std::string_view value) {
  if (!value.empty()) {
    pool.emplace_back(key, config::yaml_scalar(value));
  }
}

/// Adds `servers` with the hash xxh3, because a pool's default hash sends keys that differ only at
/// their end to the same server.
void add_sharded_servers(config::YamlEntries& pool, const std::vector<std::string>& servers) {
  add_pool_key(pool, "hash", "xxh3");
  pool.emplace_back("servers", config::yaml_flow_list(servers));
}

/// Sets `addresses` to the entries of the pool's list.
base::Result<void> add_memcached_servers(config::YamlEntries& pool,
                                         const std::vector<std::string>& backends,
                                         std::vector<std::string>& addresses) {
  std::optional<RedisUrl> first;
  for (const std::string& backend : backends) {
    addresses.push_back(replace_login(backend, ""));
    RedisUrl login;
    if (const std::size_t size = backend.size() - addresses.back().size(); size != 0) {
      const config::AddressScheme scheme = config::scheme_of(backend);
      const bool is_read = read_url_login(backend.substr(scheme.prefix.size(), size - 1), login);
      if (scheme.protocol != "memcache" || !is_read || login.user.empty() ||
          login.password.empty()) {
        return backend_error(backend,
                             "write a login as memcached://USER:PASSWORD@HOST[:PORT] or "
                             "redis://[USER]:PASSWORD@HOST[:PORT], with %25 for a percent sign");
      }
    }
    if (first && (login.user != first->user || login.password != first->password)) {
      return backend_error(backend, "all addresses must have the same user and password");
    }
    if (names_secret(login.password)) {
      return backend_error(backend,
                           "a password that begins with 'file:' or 'env:' needs the key "
                           "'server_auth' of a configuration file (-c)");
    }
    first = login;
  }
  add_pool_key(pool, "protocol", "memcache");
  if (first) {
    add_pool_key(pool, "redis_user", first->user);
    add_pool_key(pool, "server_auth", first->password);
  }
  add_sharded_servers(pool, addresses);
  return {};
}

/// Sets `addresses` to the entries of the pool's list.
base::Result<void> add_redis_servers(config::YamlEntries& pool,
                                     const std::vector<std::string>& backends,
                                     std::vector<std::string>& addresses) {
  auto parsed = parse_backend_urls(backends);
  if (!parsed) {
    return std::move(parsed).error();
  }
  std::vector<RedisUrl>& urls = *parsed;
  bool uses_variable = false;
  for (RedisUrl& url : urls) {
    uses_variable = take_password_variable(url, "REDISCLI_AUTH");
    addresses.push_back(host_and_port(url));
  }
  const RedisUrl& login = urls.front();
  auto answers = probe_backends(urls);
  if (!answers) {
    return std::move(answers).error();
  }
  const ProbedBackend& first = answers->front();
  const std::string secret = uses_variable ? "env:REDISCLI_AUTH" : login.password;
  add_pool_key(pool, "redis_user", login.user);
  add_pool_key(pool, "redis_auth", secret);
  if (const int database = login.database.value_or(0); database != 0) {
    pool.emplace_back("redis_db", config::yaml_plain(std::to_string(database)));
  }
  if (first.mode == "sentinel") {
    add_pool_key(pool, "protocol", "redis_sentinel");
    pool.emplace_back("sentinels", config::yaml_flow_list(addresses));
    pool.emplace_back("masters", config::yaml_flow_list(first.masters));
    if (first.needs_login) {
      add_pool_key(pool, "sentinel_user", login.user);
      add_pool_key(pool, "sentinel_auth", secret);
    }
  } else if (first.mode == "cluster") {
    add_pool_key(pool, "protocol", "redis_cluster");
    pool.emplace_back("servers", config::yaml_flow_list(addresses));
  } else {
    add_pool_key(pool, "protocol", "redis");
    add_pool_key(pool, "hash_tag", "{}");
    add_sharded_servers(pool, addresses);
  }
  return check_one_pool(*answers, urls.size() > 1);
}

}  // namespace

std::string listener_text(const config::Endpoint& listen) {
  return listen.to_string() + (listen.mode ? fmt::format(" 0{:o}", *listen.mode) : "");
}

base::Result<FlagConfig> describe_proxy(const config::Endpoint& listen,
                                        const std::vector<std::string>& backends) {
  if (std::ranges::any_of(backends, &config::AddressScheme::has_tls, config::scheme_of)) {
    return backend_error("servers with TLS need the key 'tls' of a configuration file (-c)");
  }
  config::YamlEntries pool;
  add_pool_key(pool, "listen", listener_text(listen));
  add_pool_key(pool, "check_interval", "1s");
  const auto is_redis = [](const config::AddressScheme& scheme) {
    return scheme.protocol == "redis";
  };
  const auto add_servers = std::ranges::any_of(backends, is_redis, config::scheme_of)
                               ? add_redis_servers
                               : add_memcached_servers;
  FlagConfig made{.main_flag = {"--backend"}};
  if (auto added = add_servers(pool, backends, made.servers); !added) {
    return std::move(added).error();
  }
  made.yaml = config::yaml_block_mapping({{"main", config::yaml_block_mapping(pool)}}).text;
  made.flags = {{"listen", {"--listen", listen.to_string()}},
                {"servers", {"--backend"}},
                {"sentinels", {"--backend"}}};
  std::ranges::transform(backends, std::back_inserter(made.backends), shown_backend);
  return made;
}

}  // namespace kvferry::cli
