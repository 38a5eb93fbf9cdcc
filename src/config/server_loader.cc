#include "config/server_loader.h"

#include <fmt/format.h>
#include <functional>
#include <limits>
#include <string_view>
#include <utility>

#include "config/advice/model_advice.h"
#include "config/ring/convergence_rules.h"
#include "config/ring/dynomite_reader.h"
#include "config/syntax/variables.h"
#include "core/base/store_keys.h"

namespace kvferry::config {
namespace {

using ring::NodeConfig;

void complain(Loaded& loaded, const RingNodeFile& file, Severity severity, std::string_view key,
              std::string message, std::string_view hint = {}) {
  Problem problem;
  problem.severity = severity;
  problem.code = severity == Severity::Error ? "E-unsupported" : "W23";
  problem.where = file.where;
  problem.pool = file.node.name;
  problem.key = std::string(key);
  problem.message = std::move(message);
  problem.hint = std::string(hint);
  loaded.problems.push_back(std::move(problem));
}

/// Checks who may connect to the peer port, which serves all keys and asks for no password.
void check_peer_port(const RingNodeFile& file, Loaded& loaded) {
  const NodeConfig& node = file.node;
  const auto need_authority = [&](const ring::PeerTls& tls, std::string_view key,
                                  std::string_view hint) {
    if (!tls.cert.empty() && tls.ca.empty()) {
      complain(loaded, file, Severity::Error, key,
               "without a CA, any host could connect as a node, and read and write all keys", hint);
    }
  };
  need_authority(node.peer_tls, "peer_tls_cert",
                 "name the CA of the nodes' certificates in peer_tls_ca");
  for (const auto& [datacenter, tls] : node.peer_tls_profiles) {
    need_authority(tls, "peer_tls_profiles", fmt::format("give the profile '{}' a ca", datacenter));
  }
  if (node.peer_tls_stage != ring::PeerTlsStage::Require) {
    if (node.peer_tls.cert.empty() && node.peer_tls_profiles.empty()) {
      complain(loaded, file, Severity::Error, "peer_tls_stage",
               "'peer_tls_stage' needs peer_tls_cert, peer_tls_key and peer_tls_ca");
    } else {
      complain(loaded, file, Severity::Warning, "peer_tls_stage",
               "the peer port still serves hosts without a certificate",
               "take all nodes to the next stage; kvferry-deploy does that by itself");
    }
    return;
  }
  // This cannot be an error: only a running node can get TLS without an outage.
  const std::string& host = node.peer_listen.host;
  const bool is_local =
      host.empty() || host.starts_with("127.") || host == "::1" || host == "localhost";
  const bool has_logins = loaded.model && (!loaded.model->process.users.empty() ||
                                           !loaded.model->process.acl_file.empty());
  if (has_logins && !is_local && !node.requires_peer_certificates() &&
      !node.refuses_plain_frames()) {
    complain(loaded, file, Severity::Warning, "dyn_listen",
             "clients must log in, but any host that reaches the peer port can read and write all "
             "keys there",
             "add TLS between the nodes with 'kvferry ring init --update DIR --tls' and "
             "kvferry-deploy, or with peer_tls_stage");
  }
}

/// Checks the settings of a node that matter only when it runs as a server. A problem that affects
/// where data is stored, or who receives it, is an error.
void check_served(const RingNodeFile& file, Loaded& loaded) {
  const NodeConfig& node = file.node;
  const auto refuse = [&](std::string_view key, std::string message, std::string_view hint = {}) {
    complain(loaded, file, Severity::Error, key, std::move(message), hint);
  };
  if (node.has_gossip && !node.peer_address().names_host()) {
    refuse("enable_gossip", "'dyn_listen' does not say where other nodes reach this one",
           "write the address of this machine there or in advertise, or enable_gossip: false");
  }
  if (file.tracing.is_on() && loaded.model && loaded.model->process.tracing.is_on()) {
    refuse("observability", "'observability' is given both here and under 'kvferry'",
           "remove one of the two");
  }
  check_peer_port(file, loaded);
  for (const auto& [key, place] : file.key_places) {
    if (key != "hint_dir" && key != "durable" && key != "noxu_path" && key != "managed") {
      continue;
    }
    const std::string& path = key == "hint_dir"  ? node.convergence.hint_dir
                              : key == "managed" ? node.managed.directory
                                                 : file.durable.path;
    if (auto problem = find_path_mistake(path, place)) {
      loaded.problems.push_back(*std::move(problem));
    }
  }
  if (const PoolConfig* const store =
          loaded.model ? loaded.model->find_pool(node.store_name()) : nullptr) {
    check_convergence_store(file, *store, loaded.problems);
  }
}

/// Returns the pool that represents a node: its listeners, and the server or database that it names
/// as its store.
PoolConfig ring_pool(const RingNodeFile& file) {
  const NodeConfig& node = file.node;
  PoolConfig pool;
  pool.name = node.name;
  pool.where = file.where;
  pool.dialect = Dialect::Dynomite;
  pool.client_idle_timeout = node.client_idle_timeout;
  const bool is_redis = node.protocol == ring::StoreProtocol::Redis;
  pool.protocol = is_redis ? PoolProtocol::Redis : PoolProtocol::Memcache;
  if (is_redis && node.store.is_set()) {
    pool.redis_auth = file.store_password;
  }
  for (const ring::NodeAddress* const address :
       {&node.listen, &node.primary_listen, &node.cluster_listen}) {
    if (address == &node.listen || address->is_set()) {
      pool.listeners.push_back(ListenerOptions{.endpoint = {.host = address->host,
                                                            .port = address->port,
                                                            .path = address->path,
                                                            .mode = {}},
                                               .backlog = node.backlog,
                                               .max_clients = node.clients_max,
                                               .tls = file.tls,
                                               .allow = file.allow,
                                               .reports_role = address == &node.primary_listen,
                                               .is_cluster_port = address == &node.cluster_listen,
                                               .where = file.where});
    }
  }
  backend::PoolOptions& options = pool.options;
  options.name = node.name;
  options.protocol = is_redis ? backend::Protocol::Redis : backend::Protocol::Memcached;
  options.redis.databases = 1;
  pool.durable = file.durable;
  if (!node.store.is_set()) {
    return pool;
  }
  placement::ServerOptions& server = options.servers.emplace_back();
  server.is_unix = !node.store.path.empty();
  server.host = server.is_unix ? node.store.path : node.store.host;
  server.port = node.store.port;
  server.label = node.store.to_string();
  server.point_label = server.label;
  options.server_connections = node.store_connections;
  options.preconnect = node.preconnect;
  options.timeout = node.timeout;
  options.failure_limit =
      node.ejects ? node.failure_limit : std::numeric_limits<std::uint32_t>::max();
  options.retry_timeout = node.retry_timeout;
  return pool;
}

constexpr std::uint32_t kRingDatabasesMax = 1024;
constexpr std::uint64_t kLargeWriteRoomBytes = std::uint64_t{512} << 20;

/// Returns how many databases the node's clients may select.
std::uint32_t ring_databases(const NodeConfig& node, const Model& model) {
  const PoolConfig* const store = model.find_pool(node.store_name());
  if (!node.convergence.is_on || store == nullptr) {
    return 1;
  }
  if (!store->has_servers()) {
    return base::kStoreDatabases;
  }
  if (!store->is_redis() || store->options.servers.empty()) {
    return 1;
  }
  const backend::RedisOptions& redis = store->options.redis;
  const std::uint32_t version_db = node.convergence.version_db;
  const std::uint32_t count =
      store->is_ring()
          ? std::clamp(version_db, backend::RedisOptions().databases, kRingDatabasesMax)
          : redis.databases;
  // version_db is usually the last database, and is then left out. If the pool allows higher ones,
  // the ring itself refuses that number.
  return count > 1 && redis.db_base + count - 1 == version_db ? count - 1 : count;
}

/// Applies the node's settings to the process and the pools of its file.
void adjust_to_node(const RingNodeFile& file, Model& model) {
  if (file.tracing.is_on()) {
    model.process.tracing = file.tracing;
  }
  if (file.logs_json) {
    model.process.log.format = base::LogFormat::Json;
  }
  for (PoolConfig& pool : model.pools) {
    if (pool.is_ring() && pool.is_redis()) {
      pool.options.redis.databases = ring_databases(file.node, model);
    }
    if (pool.name == file.node.store_name()) {
      pool.options.sends_large_apart = false;
      if (file.node.convergence.is_on && pool.is_redis()) {
        pool.options.redis.version_db = file.node.convergence.version_db;
      }
      // The queue needs room for the requests after a large write. The memory limit still holds.
      pool.options.max_queue_bytes += kLargeWriteRoomBytes;
    }
    if (pool.name == file.node.store_pool) {
      // Clients of a ring get one wording of errors, whatever the dialect of the store's pool.
      pool.options.error_style = backend::ErrorStyle::Kvferry;
    }
  }
}

/// Both functions read the same input. `read_pools` is given the pool of the node, if there is one.
LoadedServerFiles read_server(const std::function<Loaded(std::optional<PoolConfig>)>& read_pools,
                              const std::function<LoadedNodes()>& read_nodes) {
  LoadedServerFiles server;
  server.loaded = read_pools(std::nullopt);
  if (server.loaded.model) {
    return server;
  }
  LoadedNodes nodes = read_nodes();
  if (!nodes.has_ring) {
    return server;
  }
  if (nodes.nodes.size() == 1) {
    server.loaded = read_pools(ring_pool(nodes.nodes.front()));
    // Both loaders have reported these problems in the text, so drop the duplicates.
    std::erase_if(nodes.problems, [](const Problem& problem) {
      return problem.code == kLookalikeCode || problem.code == kUnexpandedCode;
    });
  } else {
    server.loaded.problems.clear();  // They only report that the file defines a ring node.
  }
  std::vector<Problem>& problems = server.loaded.problems;
  problems.insert(problems.end(), nodes.problems.begin(), nodes.problems.end());
  if (nodes.nodes.size() == 1) {
    check_served(nodes.nodes.front(), server.loaded);
  } else if (!nodes.nodes.empty()) {
    complain(server.loaded, nodes.nodes[1], Severity::Error, {},
             "a server is one node of a ring, and this is the second one",
             "start one server for each file");
  }
  for (const Problem& problem : problems) {
    if (problem.severity == Severity::Error) {
      server.loaded.model.reset();
    }
  }
  if (server.loaded.model) {
    server.node = std::move(nodes.nodes.front());
  }
  return server;
}

LoadedServer settle_server(LoadedServerFiles files) {
  LoadedServer server{.loaded = std::move(files.loaded)};
  if (files.node && server.loaded.model) {
    adjust_to_node(*files.node, *server.loaded.model);
    server.node = std::move(files.node->node);
  }
  return server;
}

}  // namespace

LoadedServerFiles load_server_files(const std::vector<std::string>& paths) {
  return read_server(
      [&](std::optional<PoolConfig> ring) {
        return ring ? load_beside_ring(paths, *std::move(ring)) : load(paths);
      },
      [&] { return load_nodes(paths, true); });
}

LoadedServer load_server(const std::vector<std::string>& paths) {
  return settle_server(load_server_files(paths));
}

LoadedServer load_server_text(const NamedText& text) {
  return settle_server(read_server(
      [&](std::optional<PoolConfig> ring) { return load_as_file(text, std::move(ring)); },
      [&] { return load_node_text(text.name, text.text); }));
}

}  // namespace kvferry::config
