#include "config/rules.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <utility>

#include "config/advice/idle_keys.h"
#include "config/advice/server_advice.h"
#include "config/cache_needs.h"
#include "config/choices.h"
#include "config/keys/key_table.h"
#include "config/pools/credentials_reader.h"
#include "config/pools/diversion_rules.h"
#include "config/pools/topology_rules.h"
#include "config/syntax/address_text.h"
#include "proxy/placement/server_label.h"

namespace kvferry::config {
namespace {

const Node& key_or_name(const PoolDraft& pool, std::string_view key) {
  const Node::Entry* entry = pool.node->find(key);
  return entry == nullptr ? *pool.name_node : *entry->key;
}

const Node& value_or_name(const PoolDraft& pool, std::string_view key) {
  const Node::Entry* entry = pool.node->find(key);
  return entry == nullptr ? *pool.name_node : *entry->value;
}

/// Refuses the keys that have no meaning for the protocol of the pool.
void check_scopes(const PoolDraft& pool, Reader& reader) {
  for (const Key<PoolDraft>& key : pool_keys()) {
    const std::string_view name = key.info.name;
    if (applies_to(key.info.scope, pool.config.protocol) || pool.node->find(name) == nullptr) {
      continue;
    }
    // Suggest `redis: true` only where it helps: it contradicts a `protocol`, and is not enough for
    // the keys of a topology.
    const bool selects_topology = name == "sentinels" || name == "groups";
    std::string_view need = scope_refusal(key.info.scope, backend::TopologyKind::Fixed);
    if (pool.config.protocol == PoolProtocol::Store) {
      need = key.info.scope == Scope::Servers
                 ? "is for servers, and a pool with protocol: store has none"
                 : "is for Redis servers, and a pool with protocol: store has none";
    } else if (need.empty() || selects_topology) {
      need = pool.protocol ? "needs 'protocol: redis'" : "needs 'redis: true', which is missing";
    }
    reader.fail(key_or_name(pool, name), "E-missing", name, fmt::format("'{}' {}", name, need),
                name == "redis_auth" ? "for memcached servers that were started with -Y, write "
                                       "'server_auth' and 'redis_user'"
                                     : "");
  }
}

/// Refuses memcached listeners on a store with a password, because their clients cannot log in and
/// would bypass it.
void check_store_password(const PoolDraft& pool, Reader& reader) {
  if (pool.config.protocol != PoolProtocol::Store || !pool.config.redis_auth.is_set()) {
    return;
  }
  for (const ListenerDraft& listener : pool.listeners) {
    if (listener.config.protocol != ListenerProtocol::Redis) {
      reader.fail(*listener.node, "E-range", "listen",
                  "this listener serves memcached clients, which 'redis_auth' would not keep out",
                  fmt::format("write listen: {{address: \"{}\", protocol: redis}}",
                              listener.config.endpoint.to_string()));
    }
  }
}

void check_protocol(PoolDraft& pool, Reader& reader) {
  if (pool.redis && pool.protocol.value_or(PoolProtocol::Redis) != PoolProtocol::Redis) {
    reader.fail(value_or_name(pool, "redis"), "E-range", "redis",
                "'redis: true' contradicts 'protocol'", "remove one of the two");
    return;
  }
  pool.config.protocol =
      pool.protocol.value_or(pool.redis ? PoolProtocol::Redis : PoolProtocol::Memcache);
  check_scopes(pool, reader);
  if (!pool.config.is_redis()) {
    backend::RedisOptions& redis = pool.config.options.redis;
    redis.user = std::exchange(redis, {}).user;  // memcached's login has a user too.
    return;
  }
  pool.config.options.protocol = backend::Protocol::Redis;
  if (pool.node->find("redis_db") != nullptr && pool.node->find("db_base") != nullptr) {
    reader.fail(key_or_name(pool, "db_base"), "E-range", "db_base",
                "'db_base' and 'redis_db' set the same option", "remove one of the two");
  }
}

/// Refuses `present_as: cluster` for memcached clients, and `cluster_announce` without a cluster.
void check_presence(const PoolDraft& pool, Reader& reader) {
  const PoolConfig& config = pool.config;
  if (config.is_cluster && config.protocol == PoolProtocol::Memcache) {
    reader.fail(value_or_name(pool, "present_as"), "E-range", "present_as",
                "'present_as: cluster' needs a pool that serves Redis clients", "remove the key");
  } else if (!config.is_cluster && !config.cluster_announce.empty()) {
    reader.fail(key_or_name(pool, "cluster_announce"), "E-missing", "cluster_announce",
                "'cluster_announce' needs 'present_as: cluster', which is missing");
  }
}

void check_required_of_pool(const PoolDraft& pool, Reader& reader) {
  if (pool.node->find("listen") == nullptr) {
    reader.expect_reference(pool.config.name, *pool.name_node);
  }
  const bool is_store = pool.config.protocol == PoolProtocol::Store;
  const Node::Entry* servers = pool.node->find("servers");
  if (is_store && servers != nullptr) {
    reader.fail(*servers->key, "E-unsupported", "servers",
                "'servers' has no use in a pool with protocol: store, which keeps items itself",
                "remove the key, or write protocol: memcache");
  }
  const backend::TopologyKind kind = pool.config.options.topology.kind;
  const bool has_named_shards =
      kind == backend::TopologyKind::Sentinel || kind == backend::TopologyKind::Groups;
  if (!is_store && !has_named_shards) {
    reader.require(*pool.node, *pool.name_node, "servers",
                   "add a list such as servers: [\"10.0.0.1:11211:1\"], or protocol: store to keep "
                   "the items here");
  }
}

void check_tls(const PoolDraft& pool, Reader& reader) {
  const backend::PoolOptions& options = pool.config.options;
  if (!options.tls) {
    return;
  }
  const Node& key = key_or_name(pool, "tls");
  if (pool.config.protocol == PoolProtocol::Store) {
    reader.fail(key, "E-unsupported", "tls",
                "'tls' of a pool is for its servers, and a pool with protocol: store has none",
                "set TLS for clients in an entry of 'listen'");
    return;
  }
  const bool has_unix =
      std::any_of(options.servers.begin(), options.servers.end(),
                  [](const placement::ServerOptions& server) { return server.is_unix; });
  if (has_unix && options.tls->verify == net::TlsVerify::Full && options.tls->sni.empty()) {
    reader.fail(key, "E-missing", "sni",
                "'sni' is missing in 'tls': servers on Unix sockets have no name to verify",
                "write the name in their certificate, or verify: ca");
  }
}

/// Returns false for words such as "true". `durable: true` reads like a switch, but would create a
/// directory of that name.
bool may_name_directory(std::string_view path) {
  constexpr std::array<std::string_view, 7> kWords = {"",   "true", "false", "yes",
                                                      "no", "on",   "off"};
  return std::ranges::find(kWords, path) == kWords.end();
}

void check_delete_log(const PoolDraft& pool, Reader& reader) {
  if (pool.node->find("delete_log") == nullptr) {
    return;
  }
  const backend::PoolOptions& options = pool.config.options;
  const auto refuse = [&](std::string_view predicate, std::string_view hint) {
    reader.fail(key_or_name(pool, "delete_log"), "E-range", "delete_log",
                fmt::format("'delete_log' {}", predicate), hint);
  };
  if (!may_name_directory(options.delete_log.directory)) {
    refuse("must name a directory", "write a path such as /var/lib/kvferry/deletes");
  } else if (options.placement.distribution == placement::DistributionKind::Random) {
    refuse("cannot be used with 'distribution: random', where any server may hold a key",
           "choose another distribution");
  } else if (options.redis.auth_mode == backend::AuthMode::Passthrough) {
    refuse(
        "cannot be used with 'auth_mode: passthrough': a replay would bypass the user's "
        "permissions",
        "write auth_mode: proxy");
  }
}

void check_durable(const PoolDraft& pool, Reader& reader, TakenNames& taken) {
  if (pool.node->find("durable") == nullptr) {
    for (const std::string_view key : {"durable_fsync", "durable_memory"}) {
      if (pool.node->find(key) != nullptr) {
        reader.fail(key_or_name(pool, key), "E-missing", key,
                    fmt::format("'{}' needs 'durable', which is missing", key),
                    "add the directory, such as durable: /var/lib/kvferry/data");
      }
    }
    return;
  }
  if (pool.config.protocol != PoolProtocol::Store) {
    reader.fail(key_or_name(pool, "durable"), "E-missing", "durable",
                "'durable' needs 'protocol: store', which is missing");
  } else if (!may_name_directory(pool.config.durable.path)) {
    reader.fail(value_or_name(pool, "durable"), "E-range", "durable",
                "'durable' must name a directory", "write a path such as /var/lib/kvferry/data");
  } else if (const auto [first, is_new] =
                 taken.durable_paths.emplace(pool.config.durable.path, pool.config.name);
             !is_new) {
    reader.fail(value_or_name(pool, "durable"), "E-dup", "durable",
                fmt::format("pool '{}' uses this directory already", first->second),
                "give each durable store a directory of its own, or add a listener to that pool");
  }
}

void check_server_names(PoolDraft& pool, Reader& reader) {
  std::map<std::string, const Node*, std::less<>> seen;
  std::vector<placement::ServerOptions>& servers = pool.config.options.servers;
  for (std::size_t index = 0; index < servers.size(); ++index) {
    placement::fill_labels(servers[index]);
    if (servers[index].discovery != placement::Discovery::None) {
      servers[index].label = server_text(servers[index], false);
    }
    const Node& node = *pool.server_nodes[index];
    const auto [first, is_new] = seen.emplace(servers[index].label, &node);
    if (!is_new) {
      reader.fail(node, "E-dup", "servers",
                  fmt::format("server name '{}' is used twice; first at {}. Names place keys, so "
                              "they must differ",
                              servers[index].label, reader.position(*first->second).to_string()));
    }
  }
}

void check_backoff(const PoolDraft& pool, Reader& reader) {
  if (pool.config.options.backoff_min > pool.config.options.backoff_max) {
    const bool has_min = pool.node->find("backoff_min") != nullptr;
    reader.fail(value_or_name(pool, has_min ? "backoff_min" : "backoff_max"), "E-range",
                "backoff_min",
                fmt::format("'backoff_min' ({} ms) must not be above 'backoff_max' ({} ms)",
                            pool.config.options.backoff_min.count(),
                            pool.config.options.backoff_max.count()));
  }
}

/// Checks that `on_down` and `gutter` agree. The gutter pool itself, which serves the keys of
/// failed servers, is checked when all files have been read.
void check_gutter(const PoolDraft& pool, Reader& reader) {
  const Node::Entry* const gutter = pool.node->find("gutter");
  const bool is_wanted = pool.config.options.on_down == backend::OnDown::Pool;
  if (pool.config.options.on_down == backend::OnDown::Refuse && pool.config.is_redis()) {
    reader.fail(value_or_name(pool, "on_down"), "E-range", "on_down",
                "'on_down: refuse' is for memcached servers", "write keep, rehash, next or pool");
  } else if (is_wanted && gutter == nullptr) {
    reader.fail(value_or_name(pool, "on_down"), "E-missing", "gutter",
                "'on_down: pool' needs 'gutter', which is missing", "name the fallback pool");
  } else if (!is_wanted && gutter != nullptr) {
    reader.fail(*gutter->key, "E-missing", "on_down",
                "'gutter' needs 'on_down: pool', which is missing");
  } else if (is_wanted && pool.config.options.redis.auth_mode == backend::AuthMode::Passthrough) {
    reader.fail(value_or_name(pool, "on_down"), "E-range", "on_down",
                "'on_down: pool' contradicts 'auth_mode: passthrough': the gutter's servers have "
                "not authenticated the clients",
                "write on_down: keep");
  } else if (is_diverted_by_ejection(pool.config) &&
             pool.config.options.redis.auth_mode == backend::AuthMode::Passthrough) {
    reader.fail(key_or_name(pool, "auth_mode"), "E-range", "auth_mode",
                "'auth_mode: passthrough' cannot be used in a pool that ejects servers: kvferry "
                "has no login with which to delete the outdated keys of a server that returns",
                "write on_down: keep, or auth_mode: proxy");
  } else if (gutter != nullptr) {
    reader.refer_to_pool(*gutter->value, pool.config.is_redis(), PoolUse::Gutter);
  }
}

/// A pool that ejects servers or places keys at random in twemproxy's dialect is a cache there too.
void check_cache(PoolDraft& pool, Reader& reader) {
  backend::PoolOptions& options = pool.config.options;
  if (!pool.config.is_redis()) {
    if (pool.node->find("cache") != nullptr && !std::exchange(options.is_declared_cache, false)) {
      reader.fail(value_or_name(pool, "cache"), "E-range", "cache",
                  "a pool of memcached servers is always a cache", "remove the key");
    }
    return;
  }
  if (pool.config.dialect == Dialect::Nutcracker && pool.node->find("cache") == nullptr) {
    options.is_declared_cache =
        (pool.auto_eject_hosts && options.on_down == backend::OnDown::Rehash) ||
        options.placement.distribution == placement::DistributionKind::Random;
  }
  const CacheNeed* const need = find_cache_need({.pool = &options});
  if (need != nullptr && !options.is_declared_cache) {
    const bool is_by_ejection = need->key == "on_down" && !pool.on_down;
    reader.fail_for_data(key_or_name(pool, is_by_ejection ? "auto_eject_hosts" : need->key), *need,
                         pool.config);
  }
}

void check_slow_lane(const PoolDraft& pool, Reader& reader) {
  const backend::RedisOptions& redis = pool.config.options.redis;
  if (!redis.slow_commands.empty() && redis.auth_mode == backend::AuthMode::Passthrough) {
    reader.fail(key_or_name(pool, "slow_lane"), "E-range", "slow_lane",
                "'slow_lane' contradicts 'auth_mode: passthrough', where each user has connections "
                "of its own",
                "remove one of the two");
  }
}

/// twemproxy sends no SELECT after AUTH, so the keys that it wrote with this file are in database
/// 0.
void check_redis_db(const PoolDraft& pool, Reader& reader) {
  if (pool.config.dialect == Dialect::Nutcracker && pool.config.is_redis() &&
      pool.config.redis_auth.is_set() && pool.config.options.redis.db_base != 0) {
    reader.fail(key_or_name(pool, "redis_db"), "E-range", "redis_db",
                "twemproxy ignores 'redis_db' beside 'redis_auth' and uses database 0, so the "
                "file does not say where the keys are",
                "remove 'redis_db' to find the keys that twemproxy wrote, or add 'dialect: "
                "kvferry' to use that database");
  }
}

void check_jump(const PoolDraft& pool, Reader& reader) {
  if (pool.config.options.placement.distribution != placement::DistributionKind::Jump) {
    return;
  }
  const std::vector<placement::ServerOptions>& servers = pool.config.options.servers;
  for (std::size_t index = 0; index < servers.size(); ++index) {
    if (servers[index].weight != 1) {
      reader.fail(*pool.server_nodes[index], "E-range", "servers",
                  fmt::format("'distribution: jump' has no weights, so each must be 1, found {}",
                              servers[index].weight),
                  "distribution: rendezvous has weights");
      return;
    }
  }
}

void check_mcrouter_placement(const PoolDraft& pool, Reader& reader) {
  const placement::PlacementOptions& rules = pool.config.options.placement;
  const std::vector<placement::ServerOptions>& servers = pool.config.options.servers;
  const auto refuse = [&](std::string_view key, std::string_view need) {
    reader.fail(key_or_name(pool, key), "E-range", key,
                fmt::format("this '{}' needs {}", key, need));
  };
  if (!rules.ch3_weights.empty() && (rules.distribution != placement::DistributionKind::Ch3 ||
                                     rules.ch3_weights.size() != servers.size())) {
    refuse("ch3_weights", "'distribution: ch3', and one fraction for each server");
  }
  if (!placement::is_mcrouter_distribution(rules.distribution)) {
    if (!rules.salt.empty()) {
      refuse("hash_salt", "the distribution ch3 or mcrouter_crc32");
    }
    if (rules.hashes_routing_prefix) {
      refuse("hash_routing_prefix", "the distribution ch3 or mcrouter_crc32");
    }
  } else if (pool.config.is_redis() || pool.config.has_topology()) {
    refuse("distribution", "a fixed list of memcached servers");
  } else if (std::ranges::count(servers, 1U, &placement::ServerOptions::weight) !=
             std::ssize(servers)) {
    refuse("distribution",
           "the weight 1 for each server; ch3 takes its weights from 'ch3_weights'");
  }
}

void note_missing_timeout(const PoolDraft& pool, Reader& reader) {
  if (pool.config.options.timeout || pool.config.protocol == PoolProtocol::Store) {
    return;
  }
  reader.note_about_pool(
      Severity::Notice, key_or_name(pool, "timeout"), "N02", "timeout",
      "has no timeout: a silent server blocks its clients forever, as with twemproxy");
}

/// Reports the settings of `listener` that apply only to clients of another protocol.
void check_listener_fit(const ListenerDraft& listener, PoolProtocol served, Reader& reader) {
  const ListenerOptions& config = listener.config;
  const bool has_redis =
      served != PoolProtocol::Memcache && config.protocol != ListenerProtocol::Memcache;
  const bool has_memcache =
      served != PoolProtocol::Redis && config.protocol != ListenerProtocol::Redis;
  const AddressScheme scheme = scheme_of(listener.node->text);
  if (!scheme.protocol.empty() && !(scheme.protocol == "redis" && has_redis) &&
      !(scheme.protocol == "memcache" && has_memcache)) {
    reader.fail(*listener.node, "E-addr", "listen",
                fmt::format("the address begins with {}, which is not this listener's protocol",
                            scheme.prefix),
                "write host:port; the key 'protocol' chooses the protocol");
  }
  if (!has_redis && !config.allow.empty()) {
    reader.note(Severity::Warning, *listener.node, kIdleCode, "listen",
                "'allow' has no effect on a listener for memcached clients");
  }
}

}  // namespace

void TakenNames::add_address(const std::string& address, const std::string& owner, const Node& node,
                             Reader& reader) {
  const auto [other, is_new] = addresses.emplace(address, Address{owner, reader.position(node)});
  if (!is_new) {
    reader.fail(node, "E-dup", "listen",
                fmt::format("address {} is already used by {} ({})", address, other->second.owner,
                            other->second.where.to_string()));
  }
}

std::vector<ListenerOptions> settle_listeners(std::vector<ListenerDraft>& drafts,
                                              const ListenDefaults& defaults,
                                              const Reader& reader) {
  std::vector<ListenerOptions> listeners;
  for (ListenerDraft& draft : drafts) {
    ListenerOptions& listener = listeners.emplace_back(std::move(draft.config));
    listener.backlog = draft.backlog.value_or(defaults.backlog);
    listener.max_clients = draft.max_clients.value_or(defaults.max_clients);
    listener.reuse_port = defaults.reuse_port;
    listener.where = reader.position(*draft.node);
  }
  return listeners;
}

void check_protocols(const std::vector<ListenerDraft>& listeners, PoolProtocol served,
                     Reader& reader) {
  for (const ListenerDraft& listener : listeners) {
    check_listener_fit(listener, served, reader);
    if (!listener.config.tag.empty()) {
      reader.fail(*listener.node, "E-range", "tag",
                  "'tag' is for listeners of 'lua': no script routes this listener's requests",
                  "remove the key");
    }
  }
  if (served == PoolProtocol::Store) {
    return;  // A store serves every protocol.
  }
  const ListenerProtocol only =
      served == PoolProtocol::Redis ? ListenerProtocol::Redis : ListenerProtocol::Memcache;
  for (const ListenerDraft& listener : listeners) {
    if (const ListenerProtocol own = listener.config.protocol.value_or(only); own != only) {
      const std::string_view word = kListenerProtocolWords[static_cast<std::size_t>(only)];
      reader.fail(
          *listener.node, "E-range", "protocol",
          fmt::format("listener '{}' cannot have 'protocol: {}': its pool or route speaks {} only",
                      listener.config.endpoint.to_string(),
                      kListenerProtocolWords[static_cast<std::size_t>(own)], word),
          fmt::format("remove the key, or write protocol: {}", word));
    }
  }
}

void check_addresses(const std::vector<ListenerDraft>& listeners, const std::string& owner,
                     Reader& reader, TakenNames& taken) {
  for (const ListenerDraft& listener : listeners) {
    const std::string address = listener.config.endpoint.as_bound().to_string();
    if (!listener.config.endpoint.is_unix() && listener.config.endpoint.port == 0) {
      continue;  // Each such listener gets its own free port.
    }
    if (listener.node->text.starts_with(":::")) {
      taken.dual_stack_ports.insert(listener.config.endpoint.port);
    }
    taken.add_address(address, owner, *listener.node, reader);
  }
}

void add_ipv4_listeners(const TakenNames& taken, Model& model) {
  std::vector<std::vector<ListenerOptions>*> lists;
  lists.reserve(model.pools.size() + model.process.routes.size());
  for (PoolConfig& pool : model.pools) {
    lists.push_back(&pool.listeners);
  }
  for (RouteConfig& entry : model.process.routes) {
    lists.push_back(&entry.listeners);
  }
  if (model.process.lua) {
    lists.push_back(&model.process.lua->listeners);
  }
  for (const std::uint16_t port : taken.dual_stack_ports) {
    const std::string suffix = fmt::format(":{}", port);
    const bool has_ipv4 = std::ranges::any_of(taken.addresses, [&suffix](const auto& address) {
      return address.first.ends_with(suffix) && !address.first.starts_with('[');
    });
    for (std::vector<ListenerOptions>* const list : lists) {
      const auto wildcard = std::ranges::find_if(*list, [port](const ListenerOptions& listener) {
        return listener.endpoint.host == "::" && listener.endpoint.port == port;
      });
      if (!has_ipv4 && wildcard != list->end()) {
        ListenerOptions ipv4 = *wildcard;
        ipv4.endpoint.host = "0.0.0.0";
        list->push_back(std::move(ipv4));
      }
    }
  }
}

void finish_pool(PoolDraft& pool, Reader& reader, TakenNames& taken) {
  const auto [first, is_new] = taken.pools.emplace(pool.config.name, pool.config.where);
  if (!is_new) {
    reader.note_about_pool(Severity::Error, *pool.name_node, "E-dup", "",
                           "is defined twice; first at " + first->second.to_string());
    return;
  }
  backend::PoolOptions& options = pool.config.options;
  options.on_down = pool.on_down.value_or(pool.auto_eject_hosts ? backend::OnDown::Rehash
                                                                : backend::OnDown::Keep);
  if (pool.node->find("restart_wait") == nullptr) {
    options.restart_wait = pool.listeners.empty() ? base::Millis(0) : options.restart_wait;
    taken.default_waits.insert(pool.config.name);
  }
  options.placement.weights_given = pool.has_weights || options.servers.empty();
  check_protocol(pool, reader);
  settle_topology(pool, reader);
  check_presence(pool, reader);
  check_required_of_pool(pool, reader);
  check_tls(pool, reader);
  check_server_names(pool, reader);
  read_server_credentials(pool, reader);
  check_addresses(pool.listeners, fmt::format("pool '{}'", pool.config.name), reader, taken);
  check_protocols(pool.listeners, pool.config.protocol, reader);
  check_store_password(pool, reader);
  check_backoff(pool, reader);
  check_gutter(pool, reader);
  check_durable(pool, reader, taken);
  check_delete_log(pool, reader);
  check_slow_lane(pool, reader);
  check_jump(pool, reader);
  check_mcrouter_placement(pool, reader);
  if (reader.error_count() == pool.errors_before) {
    check_cache(pool, reader);
  }
  // An invalid pool gets no advice, which would only distract from its errors.
  if (reader.error_count() == pool.errors_before) {
    check_server_entries(pool, reader);
    warn_of_idle_pool_keys(pool, reader);
    check_redis_db(pool, reader);
    if (options.topology.kind != backend::TopologyKind::Cluster) {
      taken.spread.check(options, key_or_name(pool, "servers"), reader);
    }
    note_missing_timeout(pool, reader);
  }
  pool.config.listeners = settle_listeners(pool.listeners, pool, reader);
}

}  // namespace kvferry::config
