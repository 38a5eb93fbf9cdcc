#include "config/ring/dynomite_reader.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fmt/format.h>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "config/advice/idle_keys.h"
#include "config/advice/server_advice.h"
#include "config/keys/key_table.h"
#include "config/pools/pool_reader.h"
#include "config/ring/client_port_check.h"
#include "config/ring/convergence_rules.h"
#include "config/ring/durable_node_keys.h"
#include "config/ring/managed_node_keys.h"
#include "config/ring/seed_reader.h"
#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"
#include "config/syntax/source.h"
#include "core/base/text_file.h"

namespace kvferry::config {
namespace {

using ring::Consistency;
using ring::NodeConfig;
using ring::Token;

/// Returns the value of `key` in `mapping`, or null if the key is absent.
const Node* value_of(const Node& mapping, std::string_view key) {
  const Node::Entry* const entry = mapping.find(key);
  return entry == nullptr ? nullptr : entry->value;
}

/// Reports keys of `mapping` that are not in `known`, and values that are empty or not scalars.
bool check_small_mapping(const Node& mapping, std::string_view owner,
                         std::span<const KeyInfo> known, Reader& reader) {
  if (!mapping.is_mapping()) {
    reader.fail(
        mapping, "E-type", owner,
        fmt::format("an entry of '{}' must be a mapping, found {}", owner, mapping.kind_text()));
    return false;
  }
  const std::size_t errors = reader.error_count();
  reader.check_keys(mapping, known, fmt::format("an entry of '{}'", owner));
  for (const Node::Entry& entry : mapping.entries) {
    if (!entry.value->is_scalar() || entry.value->is_absent()) {
      reader.fail(*entry.key, "E-empty", entry.key->text,
                  fmt::format("'{}' has no value", entry.key->text));
    }
  }
  return errors == reader.error_count();
}

std::optional<Consistency> read_level(const Node* node, std::string_view key, Reader& reader) {
  if (node == nullptr) {
    return std::nullopt;
  }
  const std::optional<Consistency> level = ring::find_consistency(node->text);
  if (!level) {
    reader.fail(*node, "E-enum", key,
                fmt::format("'{}' must be one of {}, found '{}'", key,
                            join(ring::kConsistencyWords), printable(node->text, 80)));
  }
  return level;
}

/// Replaces a weight of 0 by 1. A node ignores the weight, and existing Dynomite files contain 0.
std::string with_good_weight(std::string text) {
  constexpr std::string_view kZero = ":0";
  const std::size_t end = std::min(text.find(' '), text.size());
  if (std::string_view(text).substr(0, end).ends_with(kZero)) {
    text[end - 1] = '1';
  }
  return text;
}

void check_pair(const ring::PeerTls& tls, const Node& node, std::string_view key, Reader& reader) {
  if (tls.cert.empty() != tls.key.empty()) {
    reader.fail(node, "E-missing", key,
                fmt::format("a certificate needs its key: {} is missing",
                            tls.cert.empty() ? "the certificate" : "the key"));
  } else if (!tls.ca.empty() && tls.cert.empty()) {
    reader.fail(node, "E-missing", key, "a CA also needs a certificate and its key");
  }
}

/// Checks the node's store, which is managed, durable, one server that the node's own keys
/// configure, or a pool with its own keys.
void check_node_store(NodeDraft& draft, Reader& reader) {
  if (draft.node->find("managed") != nullptr) {
    check_managed_node(draft, reader);
    return;
  }
  ignore_managed_node_keys(draft, reader);
  if (draft.is_noxu || draft.node->find("durable") != nullptr) {
    check_durable_node(draft, reader);
    return;
  }
  ignore_durable_node_keys(draft, reader);
  const std::string& pool = draft.file.node.store_pool;
  if (pool.empty()) {
    reader.require(*draft.node, *draft.name_node, "servers",
                   "add the store of this node, such as \"- 127.0.0.1:6379:1\", or store: POOL");
    const bool is_redis = draft.file.node.protocol == ring::StoreProtocol::Redis;
    for (const Node* const item : place_of(draft, "servers").items) {
      check_server_entry(*item, "servers", {.is_redis = is_redis}, reader);
    }
    if (!is_redis && draft.file.store_password.is_set()) {
      reader.note(Severity::Warning, place_of(draft, "data_store"), kIdleCode, "redis_requirepass",
                  "'redis_requirepass' has no effect with a memcached store");
    }
    return;
  }
  if (draft.node->find("servers") != nullptr) {
    reader.fail(place_of(draft, "store"), "E-dup", "store",
                "'store' and 'servers' both name the store of this node", "remove one of them");
  }
  for (const std::string_view key : kStoreServerKeys) {
    if (const Node::Entry* const entry = draft.node->find(key)) {
      reader.note(Severity::Notice, *entry->key, "N04", key,
                  fmt::format("'{}' has no effect with 'store': the keys of pool '{}' apply", key,
                              printable(pool, 80)));
    }
  }
}

void check_required(NodeDraft& draft, Reader& reader) {
  reader.require(*draft.node, *draft.name_node, "listen",
                 "add the address for clients, such as listen: 127.0.0.1:8102");
  check_node_store(draft, reader);
  const bool has_others = draft.node->find("dyn_seeds") != nullptr || draft.file.node.has_gossip ||
                          draft.file.node.seed_provider != ring::SeedProvider::Simple;
  if (has_others && draft.node->find("dyn_listen") == nullptr) {
    reader.fail(*draft.name_node, "E-missing", "dyn_listen",
                "'dyn_listen' is missing; the other nodes could not reach this one",
                "add an address such as dyn_listen: 10.0.0.1:8101");
  }
  if (has_others && draft.node->find("tokens") == nullptr) {
    reader.fail(*draft.name_node, "E-missing", "tokens",
                "'tokens' is missing; a node with peers needs its position in the ring",
                "add a number from 0 to 4294967295, such as tokens: '0'");
  }
}

void check_addresses(const NodeDraft& draft, Reader& reader) {
  const NodeConfig& node = draft.file.node;
  const std::array<std::pair<std::string_view, const ring::NodeAddress*>, 6> listeners = {
      {{"listen", &node.listen},
       {"dyn_listen", &node.peer_listen},
       {"stats_listen", &node.admin_listen},
       {"sentinel_listen", &node.sentinel_listen},
       {"primary_listen", &node.primary_listen},
       {"cluster_listen", &node.cluster_listen}}};
  std::map<std::string, std::string_view> taken;
  for (const auto& [key, address] : listeners) {
    if (!address->is_set()) {
      continue;
    }
    const auto [other, is_new] = taken.emplace(address->to_string(), key);
    if (!is_new) {
      reader.fail(place_of(draft, key), "E-dup", key,
                  fmt::format("address {} is already used by '{}'", other->first, other->second));
    }
  }
}

/// Two nodes of one rack cannot have the same token. The node may be among its own seeds.
void check_tokens(const NodeDraft& draft, Reader& reader) {
  const NodeConfig& node = draft.file.node;
  const std::string own = node.label();
  std::map<std::tuple<std::string_view, std::string_view, Token>, std::string> owners;
  for (const Token& token : node.tokens) {
    if (!owners.try_emplace({node.datacenter, node.rack, token}, own).second) {
      reader.fail(place_of(draft, "tokens"), "E-dup", "tokens",
                  fmt::format("token {} is given twice", token.magnitude));
    }
  }
  using Rack = std::pair<std::string_view, std::string_view>;
  std::map<std::string, Rack> racks{{own, {node.datacenter, node.rack}}};
  for (std::size_t at = 0; at < node.seeds.size(); ++at) {
    const ring::Seed& seed = node.seeds[at];
    const std::string name = ring::NodeAddress{.host = seed.host, .port = seed.port}.to_string();
    if (const Rack rack(seed.datacenter, seed.rack);
        racks.try_emplace(name, rack).first->second != rack) {
      reader.fail(*draft.seed_nodes[at], "E-dup", "dyn_seeds", name + " is listed in two racks",
                  "it would get each write twice; remove one of the lines");
    }
    for (const Token& token : seed.tokens) {
      const auto [owner, is_new] = owners.try_emplace({seed.datacenter, seed.rack, token}, name);
      if (!is_new && owner->second != name) {
        reader.fail(*draft.seed_nodes[at], "E-dup", "dyn_seeds",
                    fmt::format("token {} of rack '{}' in datacenter '{}' belongs to {} already",
                                token.magnitude, seed.rack, seed.datacenter, owner->second),
                    "each node of a rack needs tokens of its own");
      }
    }
  }
}

void check_ring(const NodeDraft& draft, Reader& reader) {
  const NodeConfig& node = draft.file.node;
  const auto is_sliced = [](std::optional<ring::Distribution> distribution) {
    return distribution == ring::Distribution::RandomSlicing;
  };
  if ((is_sliced(node.ring.distribution) || is_sliced(node.shadow_distribution)) &&
      !ring::is_wide(node.ring.hash)) {
    reader.fail(
        place_of(draft, is_sliced(node.ring.distribution) ? "distribution" : "distribution_shadow"),
        "E-range", "distribution",
        "random_slicing needs a hash of 64 bits; all keys would have one owner",
        "write hash: murmur3_x64_64");
  }
  if (node.ring.hash == ring::KeyHash::Murmur3 && node.has_c_nodes) {
    reader.fail(
        place_of(draft, "hash"), "E-range", "hash",
        "Dynomite's C nodes place keys differently with 'hash: murmur3'",
        "such a ring cannot be mixed; start a new one, and move the keys with kvferry copy");
  } else if (node.ring.hash == ring::KeyHash::Murmur3 ||
             node.ring.hash == ring::KeyHash::Murmur3X64) {
    reader.note(Severity::Warning, place_of(draft, "hash"), "W22", "hash",
                "nodes of Dynomite's C implementation place keys differently with this hash");
  }
  std::set<std::string_view> racks{node.rack};
  for (const ring::Seed& seed : node.seeds) {
    if (seed.datacenter == node.datacenter) {
      racks.insert(seed.rack);
    }
  }
  const bool has_quorum =
      node.read_consistency != Consistency::DcOne || node.write_consistency != Consistency::DcOne;
  if (has_quorum && racks.size() < 2 && !node.seeds.empty() &&
      node.seed_provider == ring::SeedProvider::Simple) {
    reader.note(Severity::Warning, *draft.name_node, "W21", "rack",
                fmt::format("datacenter '{}' has one rack, so each key has one replica, and a "
                            "quorum adds no safety",
                            node.datacenter));
  }
}

void check_buckets(const NodeDraft& draft, Reader& reader) {
  const NodeConfig& node = draft.file.node;
  const bool is_there = std::ranges::any_of(
      node.bucket_types, [&](const auto& type) { return type.name == node.default_bucket_type; });
  if (!node.default_bucket_type.empty() && !is_there) {
    reader.fail(
        place_of(draft, "default_bucket_type"), "E-range", "default_bucket_type",
        fmt::format("'bucket_types' has no entry '{}'", printable(node.default_bucket_type, 80)));
  }
}

/// `text` is "host" or "host:port", and comes from `origin`.
void set_advertised(std::string_view text, std::string_view origin, NodeDraft& draft,
                    Reader& reader) {
  ring::NodeConfig& node = draft.file.node;
  node.advertised = parse_advertised(text, node.peer_listen.port);
  if (!node.advertised.is_set()) {
    reader.fail(
        place_of(draft, "advertise"), "E-addr", "advertise",
        fmt::format("other nodes cannot connect to '{}' of {}", printable(text, 80), origin),
        "write the name or address of this machine, as host or host:port");
  }
}

void read_advertised(NodeDraft& draft, Reader& reader) {
  if (draft.node->find("advertise") != nullptr) {
    set_advertised(place_of(draft, "advertise").text, "'advertise'", draft, reader);
    return;
  }
  const ring::NodeConfig& node = draft.file.node;
  if (!node.has_gossip && node.seed_provider != ring::SeedProvider::Etcd) {
    return;  // The node does not advertise its address.
  }
  for (const char* const name : {"DYN_ADVERTISE_ADDR", "EC2_PUBLIC_HOSTNAME", "PUBLIC_HOSTNAME"}) {
    const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no setenv calls.
    if (value != nullptr && *value != '\0') {
      set_advertised(value, name, draft, reader);
      return;
    }
  }
}

bool is_own_seed(const ring::Seed& seed, const ring::NodeConfig& node) {
  return seed.datacenter == node.datacenter && seed.rack == node.rack &&
         seed.tokens == node.tokens && seed.port == node.peer_listen.port &&
         (seed.host == node.peer_listen.host || !node.peer_listen.names_host());
}

/// Determines the address at which peers reach the node, and writes it into the node's own seed.
void complete_advertised(NodeDraft& draft, Reader& reader) {
  read_advertised(draft, reader);
  ring::NodeConfig& node = draft.file.node;
  const auto own = std::ranges::find_if(
      node.seeds, [&](const ring::Seed& seed) { return is_own_seed(seed, node); });
  if (own == node.seeds.end()) {
    return;
  }
  if (!node.peer_address().names_host()) {
    node.advertised = {.host = own->host, .port = own->port};
  }
  own->host = node.peer_address().host;
  own->port = node.peer_address().port;
}

/// Reports settings that conflict with `peer_auth: strict` or `gossip_compat: c`.
void check_peer_options(const NodeDraft& draft, Reader& reader) {
  const ring::NodeConfig& node = draft.file.node;
  const auto has_several_tokens = [](const auto& one) { return one.tokens.size() > 1; };
  if (node.has_c_nodes &&
      (has_several_tokens(node) || std::ranges::any_of(node.seeds, has_several_tokens))) {
    const std::string_view key = has_several_tokens(node) ? "tokens" : "dyn_seeds";
    reader.fail(place_of(draft, key), "E-range", key,
                "Dynomite's C nodes know only one token of each node",
                "give each node one token, or remove gossip_compat when the last C node is gone");
  }
  if (node.refuses_plain_frames() && (node.secure != ring::SecureOption::All || node.has_gossip)) {
    reader.fail(place_of(draft, "peer_auth"), "E-missing", "peer_auth",
                "'peer_auth: strict' would refuse what other nodes send in the clear",
                "set peer_tls_cert, peer_tls_key and peer_tls_ca; or secure_server_option: all "
                "with enable_gossip: false");
  }
}

/// Checks the rules that span several keys.
void check_node(NodeDraft& draft, Reader& reader) {
  NodeConfig& node = draft.file.node;
  if (node.datacenter.empty() || node.rack.empty()) {
    const std::string_view key = node.rack.empty() ? "rack" : "datacenter";
    reader.fail(place_of(draft, key), "E-empty", key, fmt::format("'{}' is empty", key));
  }
  check_required(draft, reader);
  check_addresses(draft, reader);
  check_pair(node.peer_tls, *draft.name_node, "peer_tls_cert", reader);
  check_buckets(draft, reader);
  if (draft.node->find("tokens") == nullptr) {
    node.tokens = {Token{.sign = Token::Sign::Zero}};  // A single node owns all keys.
  }
  complete_advertised(draft, reader);
  check_peer_options(draft, reader);
  check_tokens(draft, reader);
  check_ring(draft, reader);
  check_convergence(draft, reader);
  complete_client_ports(draft, reader);
  if (!draft.file.allow.empty() && draft.file.node.protocol != ring::StoreProtocol::Redis) {
    reader.note(Severity::Warning, place_of(draft, "allow"), kIdleCode, "allow",
                "'allow' has no effect on memcached clients");
  }
  complete_seed_options(draft, reader);
}

/// Reads the files one after the other; each is about one node.
class NodesLoading {
 public:
  void read(std::string name, std::string text) {
    Source source(std::move(name), std::move(text));
    const std::optional<Tree> tree = read_document(source, state_.problems);
    if (!tree) {
      return;
    }
    Reader reader(source, state_);
    const Node* const root = tree->root();
    if (root != nullptr && root->is_mapping()) {
      read_pools(*root, reader);
    }
    if (!has_node_) {
      fail_file(source.name(), "E-root", "this file does not describe a ring node",
                "it needs a pool with keys such as dyn_listen and tokens");
    }
    has_node_ = false;
  }

  void fail_file(const std::string& path, std::string_view code, std::string message,
                 std::string_view hint = {}) {
    state_.problems.add({.code = std::string(code),
                         .where = {path},
                         .message = std::move(message),
                         .hint = std::string(hint)});
  }

  /// Reads the files of certificates and keys.
  void check_tls() {
    for (const TlsUse& use : state_.tls_uses) {
      check_tls_files(use, state_.problems);
    }
  }

  LoadedNodes finish() {
    if (state_.problems.has_errors()) {
      loaded_.nodes.clear();
    }
    loaded_.problems = state_.problems.take();
    return std::move(loaded_);
  }

 private:
  void read_pools(const Node& root, Reader& reader) {
    for (const Node::Entry& entry : root.entries) {
      if (entry.key->text == kProcessKey || !entry.value->is_mapping()) {
        continue;
      }
      const DialectChoice choice = choose_dialect(*entry.value);
      if (choice.dialect != Dialect::Dynomite) {
        continue;
      }
      loaded_.has_ring = true;
      reader.enter_pool(entry.key->text, choice.dialect, entry.value->find("dialect") != nullptr);
      if (std::exchange(has_node_, true)) {
        reader.fail(*entry.key, "E-dup", "",
                    "a file has one node of a ring, and this is the second one");
        continue;
      }
      read_node(entry, reader);
    }
  }

  void read_node(const Node::Entry& entry, Reader& reader) {
    const std::size_t errors = reader.error_count();
    NodeDraft draft;
    draft.name_node = entry.key;
    draft.node = entry.value;
    draft.file.where = reader.position(*entry.key);
    draft.file.node.name = entry.key->text;
    draft.file.node.admin_listen = {.host = "127.0.0.1", .port = 22222};
    reader.read_mapping(*entry.value, node_keys(), {.noun = "a node of a ring"}, draft);
    if (errors == reader.error_count()) {
      check_node(draft, reader);
      for (const Node::Entry& key : entry.value->entries) {
        draft.file.key_places.emplace(key.key->text, reader.place_of(*key.key, key.key->text));
      }
    }
    loaded_.nodes.push_back(std::move(draft.file));
  }

  LoadState state_;
  LoadedNodes loaded_;
  bool has_node_ = false;  // The current file defines a node.
};

}  // namespace

void read_store(NodeDraft& draft, const Value& value, Reader& reader) {
  const Node& list = *value.node;
  if (list.items.size() != 1) {
    reader.fail(list, "E-range", "servers",
                fmt::format("a node of a ring has exactly one store; {} given", list.items.size()),
                "for several servers declare a pool beside the node, and write store: POOL");
    return;
  }
  const Node& item = *list.items.front();
  if (!item.is_scalar()) {
    reader.fail(item, "E-type", "servers",
                fmt::format("an entry of 'servers' must be text, found {}", item.kind_text()));
    return;
  }
  placement::ServerOptions server;
  bool has_weight = false;
  const AddressError error = parse_server(with_good_weight(item.text), {}, server, has_weight);
  if (error.is_set()) {
    reader.fail(item, error.code, "servers", error.message);
    return;
  }
  ring::NodeAddress& store = draft.file.node.store;
  (server.is_unix ? store.path : store.host) = server.host;
  store.port = server.port;
}

void read_tokens(NodeDraft& draft, const Value& value, Reader& reader) {
  std::string_view rest = value.text;
  draft.file.node.tokens.clear();
  for (bool goes_on = true; goes_on;) {
    const std::string_view text = rest.substr(0, rest.find(','));
    const std::optional<Token> token = ring::parse_token(text);
    if (!token) {
      reader.fail_value(value, "E-token",
                        fmt::format("token must be a number from 0 to 4294967295, found '{}'",
                                    printable(text, 80)));
      return;
    }
    draft.file.node.tokens.push_back(*token);
    goes_on = text.size() < rest.size();
    rest.remove_prefix(std::min(rest.size(), text.size() + 1));
  }
}

void read_seeds(NodeDraft& draft, const Value& value, Reader& reader) {
  const Node& list = *value.node;
  if (list.items.size() > kNodeSeedsMax) {
    reader.fail(
        list, "E-range", "dyn_seeds",
        fmt::format("'dyn_seeds' may have {} entries, found {}", kNodeSeedsMax, list.items.size()));
    return;
  }
  for (const Node* item : list.items) {
    if (reader.is_full()) {
      return;
    }
    if (!item->is_scalar()) {
      reader.fail(*item, "E-type", "dyn_seeds",
                  fmt::format("an entry of 'dyn_seeds' must be text, found {}", item->kind_text()));
      continue;
    }
    base::Result<ring::Seed> seed = ring::parse_seed(item->text);
    if (!seed) {
      reader.fail(*item, "E-seed", "dyn_seeds", seed.error().text());
      continue;
    }
    if (ring::parse_seed(seed->name) && (!item->is_quoted || item->end.line != item->start.line)) {
      warn_of_joined_entries(*item, "dyn_seeds", seed->name, reader);
    }
    draft.file.node.seeds.push_back(std::move(*seed));
    draft.seed_nodes.push_back(item);
  }
}

void read_consistency(const Value& value, Reader& reader, Consistency& level) {
  level = read_level(value.node, value.info->name, reader).value_or(level);
}

void read_bucket_types(NodeDraft& draft, const Value& value, Reader& reader) {
  std::set<std::string_view> names;
  for (const Node* item : value.node->items) {
    if (!check_small_mapping(*item, "bucket_types", bucket_type_keys(), reader)) {
      continue;
    }
    const Node* const name = value_of(*item, "name");
    if (name == nullptr || name->text.empty() || !names.insert(name->text).second) {
      reader.fail(name == nullptr ? *item : *name, name == nullptr ? "E-missing" : "E-dup", "name",
                  "each entry of 'bucket_types' needs a name of its own");
      continue;
    }
    if (name->text.find('/') != std::string::npos) {
      reader.fail(*name, "E-range", "name", "a bucket name cannot contain '/'",
                  "write only the part before the first '/' of the keys");
      continue;
    }
    ring::BucketType type{.name = name->text};
    type.levels.read = read_level(value_of(*item, "read_consistency"), "read_consistency", reader);
    type.levels.write =
        read_level(value_of(*item, "write_consistency"), "write_consistency", reader);
    if (const Node* const copies = value_of(*item, "n_val")) {
      const WholeNumber number = parse_whole(copies->text);
      if (number.state != WholeNumber::State::Good || number.value < 0 ||
          number.value > kBucketReplicasMax) {
        reader.fail(*copies, "E-range", "n_val",
                    fmt::format("'n_val' must be from 0 to {}, found {}", kBucketReplicasMax,
                                printable(copies->text, 80)));
        continue;
      }
      type.replicas_max = static_cast<std::uint32_t>(number.value);
    }
    if (const Node* const ordering = value_of(*item, "ordering_datacenter")) {
      type.ordering_datacenter = ordering->text;
    }
    draft.file.node.bucket_types.push_back(std::move(type));
  }
}

void read_peer_profiles(NodeDraft& draft, const Value& value, Reader& reader) {
  const auto text_of = [](const Node* node) {
    return node == nullptr ? std::string() : node->text;
  };
  for (const Node::Entry& entry : value.node->entries) {
    if (!check_small_mapping(*entry.value, "peer_tls_profiles", peer_profile_keys(), reader)) {
      continue;
    }
    ring::PeerTls tls{.cert = text_of(value_of(*entry.value, "cert")),
                      .key = text_of(value_of(*entry.value, "key")),
                      .ca = text_of(value_of(*entry.value, "ca"))};
    check_pair(tls, *entry.key, "peer_tls_profiles", reader);
    draft.file.node.peer_tls_profiles.emplace_back(entry.key->text, std::move(tls));
  }
}

ring::NodeAddress parse_advertised(std::string_view text, std::uint16_t default_port) {
  const bool has_port =
      text.starts_with('[') ? !text.ends_with(']') : std::ranges::count(text, ':') == 1;
  const std::string whole = has_port ? std::string(text) : fmt::format("{}:{}", text, default_port);
  Endpoint endpoint;
  // These characters are separators in gossip, seed lists and Sentinel's messages.
  if (parse_endpoint(whole, {}, endpoint).is_set() ||
      whole.find_first_of(" ,|$/") != std::string::npos) {
    return {};
  }
  const ring::NodeAddress address{.host = endpoint.host, .port = endpoint.port};
  return address.names_host() ? address : ring::NodeAddress();
}

const Node& place_of(const NodeDraft& draft, std::string_view key) {
  const Node* const value = value_of(*draft.node, key);
  return value == nullptr ? *draft.name_node : *value;
}

void note_idle_store_key(const NodeDraft& draft, std::string_view key, std::string_view reason,
                         Reader& reader) {
  if (const Node::Entry* const entry = draft.node->find(key)) {
    reader.note(Severity::Notice, *entry->key, "N04", key,
                fmt::format("'{}' has no effect {}", key, reason));
  }
}

std::string LoadedNodes::errors_text() const {
  return config::errors_text(problems);
}

LoadedNodes load_node_text(std::string name, std::string text) {
  NodesLoading loading;
  loading.read(std::move(name), std::move(text));
  return loading.finish();
}

LoadedNodes load_nodes(const std::vector<std::string>& paths, bool is_on_host) {
  NodesLoading loading;
  for (const std::string& path : paths) {
    base::Result<std::string> text = base::read_text_file(path, kFileBytesMax);
    if (text) {
      loading.read(path, std::move(*text));
    } else {
      loading.fail_file(path, "E-file", text.error().text());
    }
  }
  if (is_on_host) {
    loading.check_tls();
  }
  return loading.finish();
}

}  // namespace kvferry::config
