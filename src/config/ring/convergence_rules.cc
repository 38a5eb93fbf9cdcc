#include "config/ring/convergence_rules.h"

#include <algorithm>
#include <fmt/format.h>
#include <string>
#include <utility>

#include "core/base/check.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kOrderingKey = "ordering_datacenter";
constexpr std::string_view kIdleKeyCode = "W24";
constexpr std::string_view kNeedsConvergence = "has no effect without 'convergence: on'";
constexpr std::string_view kNeedsConvergenceHint =
    "write convergence: on in the files of all nodes, or remove the key";
constexpr std::size_t kDatacenterBytesShown = 80;
constexpr std::string_view kRemoteWritesKey = "order_remote_writes";

/// The keys outside convergence_keys() with which a file asks for kvferry's own kind of ring. Those
/// for connections, such as `tls` and `advertise`, also suit a ring that behaves like Dynomite.
constexpr std::string_view kOwnRingKeys[] = {"managed", "durable", "store", "sentinel_listen",
                                             "cluster_listen"};
/// The part of convergence_keys() that a file of Dynomite or of its rewrite can have.
constexpr std::string_view kDynomiteRepairKeys[] = {"read_repairs_enabled", "enable_hinted_handoff",
                                                    "hint_dir", "hint_store_max_bytes",
                                                    "hint_ttl_seconds"};

bool asks_for_convergence(std::string_view key) {
  return std::ranges::count(kOwnRingKeys, key) != 0 ||
         (has_key(convergence_keys(), key) && std::ranges::count(kDynomiteRepairKeys, key) == 0);
}

void set_convergence_defaults(NodeDraft& draft) {
  ring::NodeConfig& node = draft.file.node;
  ring::ConvergenceOptions& options = node.convergence;
  const auto lacks = [&draft](std::string_view key) { return draft.node->find(key) == nullptr; };
  if (lacks("convergence")) {
    options.is_on =
        !node.has_c_nodes && std::ranges::any_of(draft.node->entries, [](const Node::Entry& entry) {
          return asks_for_convergence(entry.key->text);
        });
  } else {
    options.is_turned_off = !options.is_on;
  }
  if (!options.is_on) {
    return;
  }
  if (lacks("read_consistency")) {
    node.read_consistency = kConvergenceLevel;
  }
  if (lacks("write_consistency")) {
    node.write_consistency = kConvergenceLevel;
  }
  if (lacks(kRemoteWritesKey) && options.ordering_datacenter == ring::kLocalOrdering) {
    options.orders_remote_writes = false;
  }
}

/// Returns the sorted names of the datacenters of the node and its static seeds.
std::vector<std::string_view> datacenters_of(const ring::NodeConfig& node) {
  std::vector<std::string_view> names{node.datacenter};
  for (const ring::Seed& seed : node.seeds) {
    names.emplace_back(seed.datacenter);
  }
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

std::string ordering_choices(std::span<const std::string_view> datacenters) {
  constexpr std::size_t kListBytesShown = 400;
  return fmt::format("one of {}, or local to let each datacenter order its own updates",
                     printable(join(datacenters), kListBytesShown));
}

/// Checks that `name` is a known datacenter. A seed provider may add datacenters, so the running
/// node then checks the name instead. Gossip adds no datacenter.
void check_ordering_name(const Node& name, const NodeDraft& draft, Reader& reader) {
  const ring::NodeConfig& node = draft.file.node;
  const std::vector<std::string_view> datacenters = datacenters_of(node);
  const bool may_be_provided =
      node.seed_provider != ring::SeedProvider::Simple && !name.text.empty();
  const bool is_datacenter = std::ranges::binary_search(datacenters, std::string_view(name.text));
  if (name.text != ring::kLocalOrdering && !is_datacenter && !may_be_provided) {
    reader.fail(name, "E-range", kOrderingKey,
                fmt::format("neither this node nor an entry of 'dyn_seeds' is in datacenter '{}'",
                            printable(name.text, kDatacenterBytesShown)),
                fmt::format("add a node of that datacenter to dyn_seeds; or write {}",
                            ordering_choices(datacenters)));
  } else if (name.text == ring::kLocalOrdering && is_datacenter && datacenters.size() > 1 &&
             (node.convergence.orders_remote_writes ||
              draft.node->find(kRemoteWritesKey) == nullptr)) {
    reader.fail(name, "E-range", kOrderingKey,
                "'local' lets each datacenter order its own updates, and does not select the "
                "datacenter of that name",
                "to order all updates there, give that datacenter another name; or write "
                "order_remote_writes: false to accept unordered writes");
  }
}

/// Returns the `ordering_datacenter` entries of all bucket types.
std::vector<const Node::Entry*> bucket_orderings(const NodeDraft& draft) {
  std::vector<const Node::Entry*> entries;
  if (const Node::Entry* const types = draft.node->find("bucket_types")) {
    for (const Node* const type : types->value->items) {
      if (const Node::Entry* const entry = type->find(kOrderingKey)) {
        entries.push_back(entry);
      }
    }
  }
  return entries;
}

void check_ordering_lease(const NodeDraft& draft, Reader& reader) {
  constexpr std::string_view kKey = "ordering_lease";
  constexpr base::Millis kLeaseMin{3'000};
  const ring::ConvergenceOptions& options = draft.file.node.convergence;
  if (options.ordering_lease.count() == 0) {
    return;
  }
  if (options.ordering_lease < kLeaseMin) {
    reader.fail(place_of(draft, kKey), "E-range", kKey,
                "'ordering_lease' is too short for nodes that renew it once a second",
                "write at least 3s, or 0s for no lease");
  } else if (options.ordering_datacenter.empty() ||
             options.ordering_datacenter == ring::kLocalOrdering) {
    reader.note(Severity::Warning, place_of(draft, kKey), kIdleKeyCode, kKey,
                "'ordering_lease' has no effect unless 'ordering_datacenter' names a datacenter",
                "remove the key");
  }
}

void check_ordering(const NodeDraft& draft, Reader& reader) {
  check_ordering_lease(draft, reader);
  if (const ring::ConvergenceOptions& options = draft.file.node.convergence;
      options.orders_remote_writes && options.ordering_datacenter == ring::kLocalOrdering) {
    reader.note(
        Severity::Warning, place_of(draft, kRemoteWritesKey), kIdleKeyCode, kRemoteWritesKey,
        "'order_remote_writes' has no effect unless 'ordering_datacenter' names a datacenter",
        "remove the key");
  }
  const std::vector<std::string_view> datacenters = datacenters_of(draft.file.node);
  if (const Node::Entry* const entry = draft.node->find(kOrderingKey)) {
    check_ordering_name(*entry->value, draft, reader);
  } else if (datacenters.size() > 1) {
    reader.fail(place_of(draft, "convergence"), "E-missing", kOrderingKey,
                "'convergence: on' needs 'ordering_datacenter' in a ring of several datacenters",
                fmt::format("add ordering_datacenter to the files of all nodes: {}",
                            ordering_choices(datacenters)));
  }
  for (const Node::Entry* const entry : bucket_orderings(draft)) {
    check_ordering_name(*entry->value, draft, reader);
  }
}

bool has_redis_servers(const PoolConfig& store) {
  return store.is_redis() && store.has_servers();
}

/// Adds problems that point at a key of the node. If the file lacks that key, they point at the one
/// that has turned convergence on.
class StoreFindings {
 public:
  StoreFindings(const RingNodeFile& file, std::vector<Problem>& problems)
      : file_(file), problems_(problems) {}

  void fail(std::string_view key, std::string message, std::string_view hint) {
    add(Severity::Error, "E-range", key, std::move(message), hint);
  }

  void add(Severity severity, std::string_view code, std::string_view key, std::string message,
           std::string_view hint) {
    const auto& places = file_.key_places;
    auto place = places.find(places.contains(key) ? key : "convergence");
    if (place == places.end()) {
      place = std::ranges::find_if(places,
                                   [](const auto& one) { return asks_for_convergence(one.first); });
    }
    KVF_CHECK(place != places.end());
    Problem problem = place->second;
    problem.severity = severity;
    problem.code = std::string(code);
    problem.key = std::string(key);
    problem.message = std::move(message);
    problem.hint = std::string(hint);
    problems_.push_back(std::move(problem));
  }

 private:
  const RingNodeFile& file_;
  std::vector<Problem>& problems_;
};

void check_store_failover(const PoolConfig& store, StoreFindings& findings) {
  if (store.options.on_down != backend::OnDown::Keep) {
    findings.fail("store",
                  fmt::format("'convergence: on' needs each key to stay on one server, but pool "
                              "'{}' moves the keys of a server that is down",
                              store.name),
                  "write on_down: keep in that pool, and remove its gutter if it has one; the "
                  "other racks answer while a server is down");
  }
  if (store.options.delete_log.is_on()) {
    findings.fail(
        "store",
        fmt::format(
            "'convergence: on' repairs missed deletes itself, but pool '{}' has a 'delete_log'",
            store.name),
        "remove delete_log from that pool");
  }
  if (store.options.on_return != backend::OnReturn::Serve) {
    findings.fail("store",
                  fmt::format("'convergence: on' repairs a server that returns, but pool '{}' "
                              "empties it with 'on_return: flush'",
                              store.name),
                  "remove on_return from that pool");
  }
}

void check_version_db(std::uint32_t version_db, const PoolConfig& store, StoreFindings& findings) {
  const backend::RedisOptions& redis = store.options.redis;
  if (version_db == redis.db_base) {
    findings.fail(
        "version_db",
        fmt::format("'version_db' is {}, which is the database that holds the data", version_db),
        "set version_db to a database that nothing else uses");
  } else if (!store.is_ring() && !store.listeners.empty() && version_db > redis.db_base &&
             version_db - redis.db_base < redis.databases) {
    findings.add(Severity::Warning, "W26", "version_db",
                 fmt::format("clients of the listeners of pool '{}' can select database {}, which "
                             "holds the versions",
                             store.name, version_db),
                 "write databases: 1 in that pool, or remove its listeners");
  }
}

void add_idle_hint_keys(const ring::ConvergenceOptions& options, std::vector<IdleKey>& keys) {
  if (!options.has_hints) {
    for (const std::string_view name :
         {"hint_dir", "hint_sync_interval", "hint_store_max_bytes", "hint_ttl_seconds"}) {
      keys.push_back({name, "has no effect with 'enable_hinted_handoff: false'", "remove the key"});
    }
  } else if (options.hint_dir.empty()) {
    keys.push_back({"hint_sync_interval", "has no effect without 'hint_dir'",
                    "name a directory in hint_dir, or remove the key"});
  }
}

}  // namespace

std::vector<IdleKey> idle_convergence_keys(const ring::NodeConfig& node, const PoolConfig& store) {
  std::vector<IdleKey> keys;
  if (!node.convergence.is_on) {
    for (const Key<NodeDraft>& key : convergence_keys()) {
      if (key.info.name != "convergence") {
        keys.push_back({key.info.name, kNeedsConvergence, kNeedsConvergenceHint});
      }
    }
    return keys;
  }
  for (const std::string_view name :
       {"conn_msg_rate", "local_peer_connections", "remote_peer_connections"}) {
    keys.push_back({name, "does not apply to the versioned requests of 'convergence: on'",
                    "remove the key; repair_rate limits background copying"});
  }
  keys.push_back({"dyn_write_timeout",
                  "does not apply to the versioned requests of 'convergence: on'",
                  "remove the key; dyn_read_timeout limits both reads and writes"});
  if (store.durable.is_on()) {
    for (const std::string_view name : {"version_db", "version_memory_limit"}) {
      keys.push_back({name, "has no effect with a durable store, which keeps the versions on disk",
                      "remove the key"});
    }
  } else if (has_redis_servers(store)) {
    keys.push_back({"version_memory_limit",
                    "has no effect with Redis servers, which keep the versions themselves",
                    "remove the key; the servers' maxmemory includes the versions"});
  } else {
    keys.push_back({"version_db",
                    "has no effect without Redis servers, since the node keeps the versions itself",
                    "remove the key; version_memory_limit bounds the versions"});
  }
  add_idle_hint_keys(node.convergence, keys);
  return keys;
}

void check_convergence(NodeDraft& draft, Reader& reader) {
  set_convergence_defaults(draft);
  const ring::NodeConfig& node = draft.file.node;
  if (!node.convergence.is_on) {
    const bool has_peers = !node.seeds.empty() || node.seed_provider != ring::SeedProvider::Simple;
    if (draft.is_noxu && has_peers && !node.convergence.is_turned_off) {
      reader.note(
          Severity::Warning, place_of(draft, "data_store"), "W27", "convergence",
          "a durable replica that misses a write stays different, because convergence is off",
          "write convergence: on in the files of all nodes, or convergence: off to accept it");
    }
    for (const Node::Entry* const entry : bucket_orderings(draft)) {
      reader.note(Severity::Warning, *entry->key, kIdleKeyCode, kOrderingKey,
                  fmt::format("'{}' {}", kOrderingKey, kNeedsConvergence), kNeedsConvergenceHint);
    }
    return;
  }
  if (node.has_c_nodes) {
    reader.fail(place_of(draft, "convergence"), "E-range", "convergence",
                "'convergence: on' contradicts 'gossip_compat: c', because Dynomite's C nodes keep "
                "no versions",
                "replace the last C node first, and then remove gossip_compat");
  }
  check_ordering(draft, reader);
}

void check_convergence_store(const RingNodeFile& file, const PoolConfig& store,
                             std::vector<Problem>& problems) {
  StoreFindings findings(file, problems);
  for (const IdleKey& key : idle_convergence_keys(file.node, store)) {
    if (file.key_places.contains(key.name)) {
      findings.add(Severity::Warning, kIdleKeyCode, key.name,
                   fmt::format("'{}' {}", key.name, key.predicate), key.hint);
    }
  }
  if (!file.node.convergence.is_on || !store.has_servers()) {
    return;
  }
  check_store_failover(store, findings);
  if (store.is_redis()) {
    check_version_db(file.node.convergence.version_db, store, findings);
  }
}

}  // namespace kvferry::config
