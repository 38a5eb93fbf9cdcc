#include "config/mcrouter/pools.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <set>

#include "config/keys/key_table.h"
#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::mcrouter {
namespace {

constexpr std::size_t kPoolNameBytesMax = 200;
/// Each use of a pool visits all its servers. This many count as one value in the expansion limit.
constexpr std::size_t kServersPerValue = 16;

/// Reads the servers of one pool: HOST:PORT or unix:PATH, then
/// [:PROTOCOL[:SECURITY[:COMPRESSION]]].
class ServerReader {
 public:
  ServerReader(Translation& out, Fields& pool)
      : out_(out),
        port_override_(pool.integer("port_override", 1, 65535)),
        is_tls_default_(pool.flag("use_ssl")) {
    if (const Node* const protocol = pool.find("protocol", JsonType::String)) {
      check_protocol(*protocol, protocol->text);
    }
    if (const Node* const security = pool.find("security_mech", JsonType::String)) {
      is_tls_default_ = means_tls(*security, security->text);
    }
  }

  bool has_tls() const { return has_tls_.value_or(false); }

  /// Returns an element for Pool::servers.
  const Node* read(const Node& json) {
    if (json.is_mapping() || !check_type(out_, json, JsonType::String, "a server")) {
      return &json;
    }
    std::string_view rest = json.text;
    const std::string address = take_address(rest);
    if (address.empty()) {
      out_.fail(json, "E-server", cite(json.text) + " is not the address of a server",
                "write HOST:PORT, [IPv6]:PORT or unix:/PATH");
    }
    read_options(json, rest);
    if (address.ends_with(":0")) {
      out_.warn(json, "this server has port 0, so its requests fail");
      return out_.mapping(json, {{"type", out_.text(json, "ErrorRoute")}});
    }
    // A server may be listed several times, so each repetition gets a unique name.
    const std::size_t uses = ++uses_[address];
    return out_.text(
        json, uses == 1 ? address + ":1" : fmt::format("{}:1 repeat-{}", address, ++repeats_));
  }

 private:
  /// Returns an empty text if `rest` does not begin with an address.
  std::string take_address(std::string_view& rest) const {
    if (std::ranges::any_of(rest, [](unsigned char byte) { return byte <= ' ' || byte > '~'; })) {
      return {};
    }
    const bool has_brackets = rest.starts_with('[');
    const std::string_view host =
        has_brackets ? base::take_until(rest, "]").substr(1) : base::take_until(rest, ":");
    if (has_brackets && !base::take_until(rest, ":").empty()) {
      return {};
    }
    const std::string_view second = base::take_until(rest, ":");
    if (host == "unix") {
      return std::string(second.starts_with('/') ? second : "");
    }
    std::uint16_t port = 0;
    if (host.empty() || host.find_first_of("/+") != std::string_view::npos ||
        (!port_override_ && !base::read_number(second, port))) {
      return {};
    }
    const bool is_ipv6 = host.find(':') != std::string_view::npos;
    return fmt::format("{}{}{}:{}", is_ipv6 ? "[" : "", host, is_ipv6 ? "]" : "",
                       port_override_.value_or(port));
  }

  void read_options(const Node& json, std::string_view rest) {
    check_protocol(json, base::take_until(rest, ":"));
    const std::string_view security = base::take_until(rest, ":");
    const bool has_tls = security.empty() ? is_tls_default_ : means_tls(json, security);
    if (has_tls_.value_or(has_tls) != has_tls) {
      out_.refuse(json, "servers with and without TLS in one pool");
    }
    has_tls_ = has_tls;
    if (!rest.empty() && rest != "notcompressed") {
      out_.refuse(json, cite(rest) + " in the address of a server");
    }
  }

  void check_protocol(const Node& at, std::string_view protocol) {
    if (!protocol.empty() && !base::equals_any_case(protocol, "ascii")) {
      out_.refuse(at, "the protocol " + cite(protocol), "memcached servers speak 'ascii'");
    }
  }

  bool means_tls(const Node& at, std::string_view security) {
    if (!is_among(security, "plain ssl tls")) {
      out_.refuse(at, "the security mechanism " + cite(security), "write 'ssl' or 'plain'");
    }
    return security != "plain";
  }

  Translation& out_;
  std::optional<std::int64_t> port_override_;
  bool is_tls_default_;
  std::optional<bool> has_tls_;
  std::map<std::string, std::size_t> uses_;
  std::size_t repeats_ = 0;
};

/// Returns the timeout that the flags give to a pool at this place, or 0.
std::uint32_t timeout_by_distance(const Settings& settings, std::string_view region,
                                  std::string_view cluster) {
  if (region.empty() || cluster.empty()) {
    return 0;
  }
  if (settings.route_prefix == fmt::format("/{}/{}/", region, cluster)) {
    return settings.within_cluster_timeout_ms;
  }
  return settings.route_prefix.starts_with(fmt::format("/{}/", region))
             ? settings.cross_cluster_timeout_ms
             : settings.cross_region_timeout_ms;
}

}  // namespace

Pools::Pools(Translation& out, const Settings& settings, const Node* declared,
             bool gets_routing_prefixes)
    : out_(out),
      settings_(settings),
      gets_routing_prefixes_(gets_routing_prefixes),
      name_uses_{{std::string(config::kProcessKey), 1}, {std::string(kEntryName), 1}} {
  if (declared != nullptr) {
    for (const Node::Entry& entry : declared->entries) {
      declared_.emplace(entry.key->text, entry.value);
    }
  }
}

const Pool* Pools::find(const Node& json) {
  const Node* const name = json.is_mapping() ? Fields(out_, json, "a pool").require("name") : &json;
  if (name != nullptr && json.is_mapping()) {
    declared_.emplace(name->text, &json);
  }
  const Node* const declared = name == nullptr ? nullptr : find_declared(*name);
  if (declared == nullptr) {
    return nullptr;
  }
  const auto [place, is_new] = pools_.try_emplace(name->text);
  Pool& pool = place->second;
  if (is_new) {
    pool.at = declared;
    pool.name = config::printable(name->text, kPoolNameBytesMax);
    read(with_inherited(*declared), pool);
  }
  out_.spend(json, pool.servers.size() / kServersPerValue);
  return out_.is_stopped() ? nullptr : &pool;
}

const Node* Pools::find_declared(const Node& name) {
  if (!check_type(out_, name, JsonType::String, "the name of a pool")) {
    return nullptr;
  }
  if (const auto found = declared_.find(name.text); found != declared_.end()) {
    return check_type(out_, *found->second, JsonType::Object, "a pool") ? found->second : nullptr;
  }
  std::vector<std::string_view> names;
  names.reserve(declared_.size());
  for (const auto& [other, json] : declared_) {
    names.push_back(other);
  }
  out_.fail(name, "E-missing", fmt::format("there is no pool {} in 'pools'", cite(name.text)),
            spelling_hint(name.text, names));
  out_.spend(name, names.size());
  return nullptr;
}

const Node& Pools::with_inherited(const Node& json) {
  Node& merged = out_.add_node();
  merged = json;
  std::set<const Node*> seen{&json};
  for (const Node::Entry* link = json.find("inherit"); link != nullptr && !out_.is_stopped();) {
    const Node* const parent = find_declared(*link->value);
    if (parent == nullptr || !seen.insert(parent).second) {
      out_.fail(*link->value, "E-range",
                fmt::format("pool {} inherits from itself", cite(link->value->text)));
      break;
    }
    // A lookup finds the first of several members with one name.
    merged.entries.insert(merged.entries.end(), parent->entries.begin(), parent->entries.end());
    out_.spend(json, parent->entries.size());
    link = parent->find("inherit");
  }
  return merged;
}

void Pools::read(const Node& json, Pool& pool) {
  Fields fields(out_, json, "pool " + cite(pool.name));
  for (const std::string_view key : {"name", "type", "inherit"}) {
    fields.find(key);
  }
  pool.keys = read_timeouts(fields);
  pool.weights = fields.find("weights", JsonType::Array);
  pool.keeps_routing_prefix = fields.flag("keep_routing_prefix");
  pool.is_null_if_empty =
      fields.find("error_on_empty") != nullptr && !fields.flag("error_on_empty");
  ServerReader reader(out_, fields);
  if (const Node* const servers = fields.require("servers", JsonType::Array)) {
    out_.spend(*servers, servers->items.size());
    for (const Node* server : servers->items) {
      pool.servers.push_back(reader.read(*server));
    }
  }
  if (reader.has_tls()) {
    const TlsFiles& tls = settings_.backend_tls;
    pool.keys.emplace_back(
        "tls",
        out_.mapping(json, {{"verify", out_.text(json, tls.verifies_peers ? "ca" : "none")},
                            {"ca", tls.verifies_peers ? out_.text_if_any(json, tls.ca) : nullptr},
                            {"cert", out_.text_if_any(json, tls.cert)},
                            {"key", out_.text_if_any(json, tls.key)}}));
  }
  fields.finish();
}

Members Pools::read_timeouts(Fields& fields) {
  const Node& at = fields.node();
  const std::int64_t timeout =
      fields.integer("server_timeout", 1, config::kHourMillis).value_or(settings_.timeout_ms);
  const std::int64_t connect =
      fields.integer("connect_timeout", 1, config::kHourMillis).value_or(timeout);
  const std::uint32_t by_distance =
      timeout_by_distance(settings_, fields.text("region"), fields.text("cluster"));
  return {{"timeout", out_.number(at, by_distance == 0 ? timeout : by_distance)},
          {"connect_timeout", connect == 0 ? nullptr : out_.number(at, connect, "ms")},
          {"on_down", settings_.keeps_failed_servers ? nullptr : out_.text(at, "refuse")},
          {"server_retry_timeout", out_.number(at, settings_.probe_delay_ms)},
          {"server_failure_limit",
           out_.number(
               at, settings_.keeps_failed_servers ? config::kMillion : settings_.failure_limit)}};
}

const Node* Pools::route_to_all(const Pool& pool, const HashChoice& hash, bool logs_deletes) {
  const HashChoice used = pool.servers.size() == 1 ? HashChoice() : hash;
  std::string variant =
      fmt::format("{} {}", used.distribution, logs_deletes || settings_.delete_log.empty());
  for (const Node* weight : used.weights == nullptr ? Nodes() : used.weights->items) {
    variant += " " + weight->text;
  }
  variant += used.salt == nullptr ? "" : ":" + used.salt->text;
  const Node*& route = routes_[{&pool, variant}];
  if (route == nullptr) {
    route = define(pool, pool.name,
                   {{"distribution", out_.text(*pool.at, used.distribution)},
                    {"hash_salt", used.salt},
                    {"hash_routing_prefix", pool.servers.size() == 1 || (gets_routing_prefixes_ &&
                                                                         pool.keeps_routing_prefix)
                                                ? nullptr
                                                : out_.text(*pool.at, "true")},
                    {"ch3_weights", used.weights},
                    {"servers", out_.list(*pool.at, pool.servers)}},
                   logs_deletes);
  }
  return route;
}

const Node* Pools::route_to_one(const Pool& pool, std::size_t index) {
  if (pool.servers.size() == 1) {
    return route_to_all(pool, {}, true);
  }
  const Node*& route = routes_[{&pool, std::to_string(index)}];
  if (route == nullptr) {
    route = define(pool, fmt::format("{}.{}", pool.name, index),
                   {{"servers", out_.list(*pool.at, {pool.servers[index]})}}, true);
  }
  return route;
}

const Node* Pools::define(const Pool& pool, const std::string& name, Members keys,
                          bool logs_deletes) {
  const Node& at = *pool.at;
  std::string unique = name;
  for (std::size_t uses = ++name_uses_[unique]; uses > 1; uses = ++name_uses_[unique]) {
    unique += fmt::format("~{}", uses);
  }
  keys.emplace_back("protocol", out_.text(at, "memcache"));
  keys.emplace_back("delete_log",
                    logs_deletes ? out_.text_if_any(at, settings_.delete_log) : nullptr);
  keys.insert(keys.end(), pool.keys.begin(), pool.keys.end());
  const Node* const reference = out_.text(at, unique);
  definitions_.emplace(reference, out_.mapping(at, keys));
  return gets_routing_prefixes_ && !pool.keeps_routing_prefix
             ? out_.without_routing_prefix(*reference)
             : reference;
}

Members Pools::used_by(const Node& route) const {
  std::map<std::string_view, const Node*> used;
  collect(route, used);
  return {used.begin(), used.end()};
}

void Pools::collect(const Node& node, std::map<std::string_view, const Node*>& used) const {
  if (const auto found = definitions_.find(&node); found != definitions_.end()) {
    used.emplace(node.text, found->second);
  }
  for (const Node* item : node.items) {
    collect(*item, used);
  }
  for (const Node::Entry& entry : node.entries) {
    collect(*entry.value, used);
  }
}

}  // namespace kvferry::mcrouter
