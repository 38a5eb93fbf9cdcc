#include "config/pools/pool_reader.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <utility>

#include "config/cache_needs.h"
#include "config/field.h"
#include "config/pools/topology_rules.h"
#include "config/syntax/address_text.h"

namespace kvferry::config {
namespace {

constexpr std::array<std::string_view, 17> kDynomiteMarks = {"dyn_listen",
                                                             "dyn_seeds",
                                                             "dyn_seed_provider",
                                                             "dyn_port",
                                                             "dyn_connections",
                                                             "dyn_read_timeout",
                                                             "dyn_write_timeout",
                                                             "tokens",
                                                             "datacenter",
                                                             "rack",
                                                             "data_store",
                                                             "gos_interval",
                                                             "enable_gossip",
                                                             "secure_server_option",
                                                             "read_consistency",
                                                             "write_consistency",
                                                             "store"};

AddressRules rules_of(Dialect dialect) {
  const bool is_ours = dialect == Dialect::Kvferry;
  return {.port_zero_allowed = is_ours, .weight_may_be_missing = is_ours};
}

/// Reads one entry of `listen`, which is an address or a mapping that contains one.
void read_listener(const Node& node, Reader& reader, std::vector<ListenerDraft>& listeners) {
  ListenerDraft listener;
  listener.node = &node;
  if (node.is_scalar()) {
    if (reader.check_address(
            node, "listen",
            parse_endpoint(node.text, rules_of(reader.dialect()), listener.config.endpoint))) {
      listeners.push_back(std::move(listener));
    }
    return;
  }
  if (!node.is_mapping()) {
    reader.fail(node, "E-type", "listen",
                fmt::format("an entry of 'listen' must be an address or a mapping, found {}",
                            node.kind_text()));
    return;
  }
  const Node::Entry* address = node.find("address");
  if (address == nullptr) {
    reader.fail(node, "E-missing", "address", "'address' is missing in an entry of 'listen'");
    return;
  }
  listener.node = address->value;
  reader.read_mapping(node, listener_keys(),
                      {.noun = "an entry of 'listen'", .reserved = reserved_listener_keys()},
                      listener);
  listeners.push_back(std::move(listener));
}

void set_dialect_defaults(Dialect dialect, backend::PoolOptions& options) {
  if (dialect == Dialect::Kvferry) {
    options.timeout = base::Millis(1000);
    return;
  }
  // These are twemproxy's defaults where they differ from ours. docs/reference/configuration.md
  // lists both.
  options.timeout.reset();
  options.tcpkeepalive = false;
  options.failure_limit = 2;
  options.error_style = backend::ErrorStyle::Twemproxy;
  options.redis.databases = 1;
}

std::string_view pool_noun(Dialect dialect) {
  return dialect == Dialect::Kvferry ? "a pool" : "a nutcracker pool";
}

/// Only scripts have these keys. A file spells them `redis_user`, `redis_auth` and `max_lag`.
constexpr Key<PoolDraft> kScriptOnlyKeys[] = {
    {{.name = "user"}, kRedisField<&backend::RedisOptions::user>},
    {{.name = "password"},
     {[](PoolDraft& pool, const Value& value, Reader&) {
        options(pool).redis.password = backend::Password(value.text);
      },
      kNotWritten}},
    {{.name = "max_lag_seconds", .type = ValueType::Duration, .most = kHourMillis},
     kOptionField<&backend::PoolOptions::reads, &backend::ReadOptions::max_lag_time>},
};

/// A script's pool without a topology ignores the topology keys.
std::vector<Key<PoolDraft>> select_script_keys(bool has_topology) {
  std::vector<Key<PoolDraft>> keys;
  for (Key<PoolDraft> key : pool_keys()) {
    KeyInfo& info = key.info;
    if (info.lua == InLua::Ignored || (!has_topology && has_key(pool_topology_keys(), info.name))) {
      continue;
    }
    if (info.lua_most != 0 && info.type == ValueType::Enum) {
      info.choices = info.choices.first(static_cast<std::size_t>(info.lua_most) + 1);
    } else if (info.lua_most != 0) {
      info.most = info.lua_most;
    }
    keys.push_back(key);
  }
  if (has_topology) {
    keys.insert(keys.end(), std::begin(kScriptOnlyKeys), std::end(kScriptOnlyKeys));
  }
  return keys;
}

}  // namespace

DialectChoice choose_dialect(const Node& node) {
  if (const Node::Entry* entry = node.find("dialect")) {
    if (entry->value->text == "dynomite") {
      return {Dialect::Dynomite, entry->key};
    }
    const bool is_ours = entry->value->text == "kvferry";
    return {is_ours ? Dialect::Kvferry : Dialect::Nutcracker, entry->key};
  }
  for (const Node::Entry& entry : node.entries) {
    // A `store` with keys below it is a misplaced `kvferry: store:`.
    const bool is_misplaced = entry.key->text == "store" && entry.value->is_mapping();
    if (!is_misplaced && std::ranges::count(kDynomiteMarks, entry.key->text) != 0) {
      return {Dialect::Dynomite, entry.key};
    }
  }
  if (const Node::Entry* entry = node.find("protocol")) {
    return {Dialect::Kvferry, entry->key};
  }
  return {};
}

std::optional<PoolDraft> read_pool(const Node& name_node, const Node& node, Reader& reader) {
  const DialectChoice choice = choose_dialect(node);
  reader.enter_pool(name_node.text, choice.dialect, node.find("dialect") != nullptr);
  if (name_node.text.empty()) {
    reader.fail(name_node, "E-empty", "", "a pool has an empty name");
    return std::nullopt;
  }
  if (!node.is_mapping()) {
    reader.note_about_pool(Severity::Error, node.is_absent() ? name_node : node,
                           node.is_absent() ? "E-empty" : "E-type", "",
                           fmt::format("must be a mapping of keys, found {}",
                                       node.is_absent() ? "nothing" : node.kind_text()),
                           "indent keys such as 'listen' and 'servers' below the name of the pool");
    return std::nullopt;
  }
  if (choice.dialect == Dialect::Dynomite) {
    reader.fail(
        *choice.key, "E-unsupported", choice.key->text,
        fmt::format("'{}' makes this a node of a ring, which has a file and a server of its "
                    "own",
                    choice.key->text));
    return std::nullopt;
  }
  PoolDraft pool;
  pool.name_node = &name_node;
  pool.node = &node;
  pool.errors_before = reader.error_count();
  pool.config.name = name_node.text;
  pool.config.where = reader.position(name_node);
  pool.config.dialect = choice.dialect;
  pool.config.options.name = name_node.text;
  set_dialect_defaults(choice.dialect, pool.config.options);
  reader.read_mapping(node, pool_keys(),
                      {.noun = pool_noun(choice.dialect), .reserved = reserved_pool_keys()}, pool);
  return pool;
}

std::span<const Key<PoolDraft>> script_pool_keys(backend::TopologyKind kind) {
  static const std::vector<Key<PoolDraft>> kFixed = select_script_keys(false);
  static const std::vector<Key<PoolDraft>> kWithTopology = select_script_keys(true);
  return kind == backend::TopologyKind::Fixed ? kFixed : kWithTopology;
}

std::string read_script_pool(const Node& mapping, backend::PoolOptions& pool) {
  const Source source({}, {});
  LoadState state;
  state.is_script = true;
  Reader reader(source, state);
  reader.leave_pool();
  PoolDraft draft;
  draft.name_node = draft.node = &mapping;
  draft.config.protocol = PoolProtocol::Redis;
  options(draft) = pool;
  reader.read_mapping(mapping, script_pool_keys(pool.topology.kind), {.noun = "a pool"}, draft);
  options(draft).on_down = draft.on_down.value_or(pool.on_down);
  settle_topology(draft, reader);
  pool = std::move(options(draft));
  for (const Problem& problem : state.problems.take()) {
    if (problem.severity == Severity::Error) {
      // Other hints are left out, because they show YAML's syntax and would mislead in a script.
      return problem.code == "E-missing" ? problem.message + ": " + problem.hint : problem.message;
    }
  }
  const CacheNeed* const need = pool.is_declared_cache ? nullptr : find_cache_need({.pool = &pool});
  return need == nullptr ? std::string()
                         : fmt::format(
                               "the pool holds data, but {} needs a cache, because it {}; if any "
                               "of its keys may vanish, give it the option cache = true",
                               need->subject, need->harm);
}

void read_listen(const Value& value, Reader& reader, std::vector<ListenerDraft>& listeners) {
  const Node& node = *value.node;
  if (!node.is_sequence()) {
    read_listener(node, reader, listeners);
    return;
  }
  if (!reader.check_count(node, "listen", kListenersMax)) {
    return;
  }
  for (const Node* item : node.items) {
    read_listener(*item, reader, listeners);
  }
}

void read_servers(PoolDraft& pool, const Value& value, Reader& reader) {
  const Node& list = *value.node;
  if (!reader.check_count(list, "servers", kServersMax)) {
    return;
  }
  for (const Node* item : list.items) {
    if (reader.is_full()) {
      return;
    }
    if (!item->is_scalar()) {
      reader.fail(*item, "E-type", "servers",
                  fmt::format("an entry of 'servers' must be text, found {}", item->kind_text()));
      continue;
    }
    placement::ServerOptions server;
    bool has_weight = false;
    const AddressError error =
        parse_server(item->text, rules_of(reader.dialect()), server, has_weight);
    if (!reader.check_address(*item, "servers", error)) {
      continue;
    }
    server.line = item->start.line;
    pool.has_weights = pool.has_weights || has_weight;
    pool.config.options.servers.push_back(std::move(server));
    pool.server_nodes.push_back(item);
  }
}

void note_client_connections(const Value& value, Reader& reader) {
  if (value.number != 0 && reader.dialect() != Dialect::Kvferry) {
    reader.note_once(Severity::Notice, *value.key_node, "N01", "client_connections",
                     "client_connections is honoured here; twemproxy and Dynomite ignore it");
  }
}

}  // namespace kvferry::config
