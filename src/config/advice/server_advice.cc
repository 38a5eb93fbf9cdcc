#include "config/advice/server_advice.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "config/syntax/address_text.h"
#include "config/syntax/source.h"
#include "proxy/placement/address_pattern.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kEntryWarning = "W30";
constexpr std::uint16_t kUsualRedisPort = 6379;
constexpr std::uint16_t kUsualMemcachedPort = 11211;
constexpr std::uint16_t kPrivilegedPortMax = 1023;

struct ServerEntry {
  placement::ServerOptions server;
  bool has_weight = false;
};

std::optional<ServerEntry> parse_entry(std::string_view text) {
  ServerEntry entry;
  const bool is_valid =
      !parse_server(text, {.weight_may_be_missing = true}, entry.server, entry.has_weight).is_set();
  return is_valid ? std::optional(entry) : std::nullopt;
}

/// `protocol` selects kvferry's dialect, so a nutcracker pool keeps its defaults only with `redis`.
std::string protocol_line(Dialect dialect, bool is_redis) {
  if (dialect == Dialect::Nutcracker) {
    return fmt::format("redis: {}", is_redis);
  }
  return fmt::format("{}: {}", dialect == Dialect::Dynomite ? "data_store" : "protocol",
                     is_redis ? "redis" : "memcache");
}

void check_scheme(const Node& item, std::string_view key, const ServerAccess& access,
                  Reader& reader) {
  const AddressScheme scheme = scheme_of(item.text);
  const std::string_view spoken = access.is_redis ? "redis" : "memcache";
  if (!scheme.protocol.empty() && scheme.protocol != spoken) {
    reader.fail(
        item, "E-server", key,
        fmt::format("the address begins with {}, but this pool speaks {}", scheme.prefix, spoken),
        scheme.protocol == "http" ? "write host:port"
                                  : "write " + protocol_line(reader.dialect(), !access.is_redis));
  } else if (scheme.has_tls && !access.has_tls) {
    reader.fail(item, "E-missing", key,
                fmt::format("{} needs 'tls', which is missing", scheme.prefix),
                reader.dialect() == Dialect::Dynomite
                    ? "list the server in a pool with tls: {}, and write store: POOL here"
                    : "add tls: {} to the pool, or tls: {ca: FILE} for a private CA");
  }
}

/// Whether the name of `entry` is probably a second server, which a missing dash or comma has
/// joined to it. A server that has moved may keep its old address as its name, so that its keys
/// stay. Such a name has no weight, and is on the same line as the address.
bool has_server_as_name(const Node& item, const ServerEntry& entry) {
  const std::optional<ServerEntry> named = parse_entry(entry.server.name);
  if (!named ||
      (named->server.host == entry.server.host && named->server.port == entry.server.port)) {
    return false;
  }
  const bool is_host_and_port = !named->server.is_unix && named->server.port > kPrivilegedPortMax;
  return item.end.line != item.start.line ||
         (!item.is_quoted && (named->has_weight ||
                              (!entry.has_weight && (is_host_and_port || named->server.is_unix))));
}

bool is_plausible_host(std::string_view host) {
  host = host.substr(0, host.find('%'));  // This drops the interface of an IPv6 address.
  const bool is_numeric = host.find_first_not_of("0123456789.") == std::string_view::npos;
  // The pattern "HOST/32" parses only if the host is a valid IPv4 address.
  return is_numeric ? placement::AddressPattern::parse(fmt::format("{}/32", host)).has_value()
                    : placement::is_valid_host(host);
}

void check_host_and_port(const Node& item, std::string_view key, const ServerEntry& entry,
                         const ServerAccess& access, Reader& reader) {
  const placement::ServerOptions& server = entry.server;
  const auto warn = [&](std::string message, std::string_view hint) {
    reader.note(Severity::Warning, item, kEntryWarning, key, std::move(message), hint);
  };
  if (std::string cause = find_misspelt_discovery(item.text); !cause.empty()) {
    reader.note(Severity::Warning, item, "W34", key, std::move(cause), {});
  } else if (!is_plausible_host(server.host)) {
    warn(fmt::format("'{}' is neither a host name nor an IP address",
                     printable(server.host, kHostBytesMax)),
         "write one server in each entry, and an IPv6 address in brackets");
  } else if (server.port <= kPrivilegedPortMax &&
             (server.weight == kUsualRedisPort || server.weight == kUsualMemcachedPort)) {
    warn(fmt::format("this server has port {} and weight {}", server.port, server.weight),
         "the order is host:port:weight");
  } else if (!access.is_protocol_written && server.port == kUsualRedisPort &&
             scheme_of(item.text).protocol.empty()) {
    warn("this is the port of Redis, but the pool speaks memcached's protocol by default",
         fmt::format("write {}, or {} if that is right", protocol_line(reader.dialect(), true),
                     protocol_line(reader.dialect(), false)));
  }
}

std::span<const Node* const> items_below(const Node& mapping, std::string_view key) {
  const Node::Entry* const entry = mapping.find(key);
  return entry == nullptr ? std::span<const Node* const>() : entry->value->items;
}

/// Warns of patterns in `zones` that match no server. Only the servers of groups are known before
/// the start, so other pools log such a pattern at run time.
void check_zone_patterns(const PoolDraft& pool, Reader& reader) {
  const Node::Entry* const zones = pool.node->find("zones");
  const std::vector<backend::ServerGroup>& groups = pool.config.options.topology.groups;
  if (zones == nullptr || groups.empty()) {
    return;
  }
  for (const Node::Entry& rule : zones->value->entries) {
    const auto pattern = placement::AddressPattern::parse(rule.key->text);
    const auto matches = [&](const backend::ServerGroup& group) {
      return std::ranges::any_of(group.servers, [&](const placement::ServerOptions& server) {
        return pattern->matches(server.host, server.port);
      });
    };
    if (pattern && std::ranges::none_of(groups, matches)) {
      reader.note(Severity::Warning, *rule.key, "W18", "zones",
                  fmt::format("'{}' in 'zones' matches no server of 'groups'", rule.key->text),
                  "write the hosts as 'groups' does; names are not resolved for this");
    }
  }
}

void check_zone_names(const PoolDraft& pool, Reader& reader) {
  const backend::PoolOptions& options = pool.config.options;
  std::set<std::string_view> known;
  for (const backend::AddressRule& rule : options.topology.zones) {
    known.insert(rule.value);
  }
  for (const backend::ServerGroup& group : options.topology.groups) {
    for (const placement::ServerOptions& server : group.servers) {
      known.insert(server.zone);
    }
  }
  known.erase("");
  const auto check = [&](const Node& zone) {
    if (!known.empty() && !known.contains(zone.text)) {
      reader.note(Severity::Warning, zone, "W18", "zone",
                  fmt::format("no server is assigned to zone '{}'; the zones are {}", zone.text,
                              fmt::join(known, ", ")),
                  "correct the name, or assign servers to it in 'zones'");
    }
  };
  if (const Node::Entry* const own = pool.node->find("zone")) {
    check(*own->value);
  }
  const Node::Entry* const read = pool.node->find("read");
  if (const Node::Entry* const ranked = read == nullptr ? nullptr : read->value->find("zones")) {
    for (const Node::Entry& entry : ranked->value->entries) {
      check(*entry.key);
    }
  }
}

}  // namespace

void warn_of_joined_entries(const Node& item, std::string_view key, std::string_view name,
                            Reader& reader) {
  reader.note(Severity::Warning, item, kEntryWarning, key,
              fmt::format("'{}' is read as the name of the entry before it; is a {} missing?",
                          printable(name, kHostBytesMax),
                          item.end.line == item.start.line ? "comma" : "dash or a comma"),
              "give each server an entry of its own; if this is the name, write the entry in "
              "quotes on one line");
}

void check_server_entry(const Node& item, std::string_view key, const ServerAccess& access,
                        Reader& reader) {
  const std::optional<ServerEntry> entry = parse_entry(item.text);
  if (!entry) {
    return;
  }
  if (holds_secret(item.text)) {  // The other warnings would quote it.
    reader.note(Severity::Warning, item, kEntryWarning, key, "an address cannot hold a login",
                "write it in redis_user and redis_auth");
    return;
  }
  check_scheme(item, key, access, reader);
  if (has_server_as_name(item, *entry)) {
    warn_of_joined_entries(item, key, entry->server.name, reader);
  }
  if (!entry->server.is_unix) {
    check_host_and_port(item, key, *entry, access, reader);
  }
}

void check_server_entries(const PoolDraft& pool, Reader& reader) {
  const Node& node = *pool.node;
  ServerAccess access{
      .is_redis = pool.config.is_redis(),
      .has_tls = pool.config.options.tls.has_value(),
      .is_protocol_written = node.find("protocol") != nullptr || node.find("redis") != nullptr};
  const auto check_list = [&](const Node& mapping, std::string_view key) {
    for (const Node* const item : items_below(mapping, key)) {
      check_server_entry(*item, key, access, reader);
      access.is_protocol_written = true;  // One warning about the protocol is enough.
    }
  };
  check_list(node, "servers");
  check_list(node, "sentinels");
  for (const Node* const group : items_below(node, "groups")) {
    check_list(*group, "servers");
  }
  check_zone_patterns(pool, reader);
  check_zone_names(pool, reader);
}

}  // namespace kvferry::config
