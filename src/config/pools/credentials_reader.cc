#include "config/pools/credentials_reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "config/advice/idle_keys.h"
#include "config/field.h"
#include "config/pools/pool_reader.h"
#include "config/reader.h"
#include "proxy/placement/server_matcher.h"

namespace kvferry::config {
namespace {

using backend::TopologyKind;
using placement::ServerOptions;

constexpr std::string_view kCredentialsKey = "server_credentials";

constexpr Key<CredentialsConfig> kCredentialsKeys[] = {
    {{.name = "match",
      .type = ValueType::Text,
      .doc = "Name of a server, group or master; or a host, `host:port`, CIDR network or socket "
             "path. Required."},
     kField<CredentialsConfig, &CredentialsConfig::match>},
    {{.name = "user",
      .type = ValueType::Text,
      .most = 256,
      .default_text = "the pool's",
      .doc = "User name on these servers."},
     kField<CredentialsConfig, &CredentialsConfig::user>},
    {{.name = "password",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .default_text = "the pool's",
      .doc = "Password on these servers."},
     kField<CredentialsConfig, &CredentialsConfig::password>},
    {{.name = "tls",
      .type = ValueType::Mapping,
      .default_text = "the pool's",
      .hint = "write a mapping such as tls: {cert: FILE, key: FILE}",
      .doc =
          "[TLS to these servers](#tls-to-servers). Omitted settings come from the pool's `tls`."},
     {[](CredentialsConfig& entry, const Value& value, Reader& reader) {
        read_tls(value, net::TlsRole::Client, reader, entry.tls);
      },
      [](const CredentialsConfig& entry, const Writer& writer) {
        return write_tls(entry.tls, writer);
      }}},
};

/// memcached has no default user, and the first space of a login ends the name.
void check_memcached_user(const Node& place, std::string_view key, const std::string& user,
                          Reader& reader) {
  if (user.empty()) {
    reader.fail(place, "E-missing", key,
                fmt::format("a password for memcached servers needs '{}'", key),
                "write the user's name from the file that the servers got with -Y");
  } else if (user.find(' ') != std::string::npos) {
    reader.fail(place, "E-range", key, "the name of a memcached user cannot contain a space");
  }
}

/// Returns false after an error.
bool read_credentials_entry(const Node& node, const PoolConfig& pool, Reader& reader,
                            CredentialsConfig& entry) {
  const std::size_t errors_before = reader.error_count();
  if (node.is_mapping()) {
    entry.tls = node.find("tls") != nullptr ? pool.options.tls : std::nullopt;
    reader.read_mapping(node, credentials_keys(), {.noun = "an entry of 'server_credentials'"},
                        entry);
  }
  if (reader.error_count() != errors_before) {
    return false;
  }
  if (entry.match.empty() || (entry.user.empty() && !entry.password.is_set() && !entry.tls)) {
    reader.fail(node, "E-missing", kCredentialsKey,
                "an entry of 'server_credentials' needs 'match', and 'user', 'password' or 'tls'");
  } else if (!entry.user.empty() && !entry.password.is_set() && !pool.server_password().is_set()) {
    reader.fail(node, "E-missing", "password",
                "'user' needs 'password', because the pool has none");
  } else if (entry.tls && !pool.options.tls &&
             pool.options.topology.kind == TopologyKind::Cluster) {
    reader.fail(node, "E-missing", "tls",
                "'tls' for a cluster node needs 'tls' in the pool, which selects the TLS ports",
                "add tls: {} to the pool");
  } else if (pool.protocol == PoolProtocol::Memcache &&
             (entry.password.is_set() || !entry.user.empty())) {
    check_memcached_user(node, "user", entry.user.empty() ? pool.options.redis.user : entry.user,
                         reader);
  }
  return reader.error_count() == errors_before;
}

/// Whether `match` can select a server that the file does not list.
bool may_match_discovered(const std::string& match, const backend::TopologyOptions& topology) {
  return topology.kind != TopologyKind::Fixed && topology.kind != TopologyKind::Groups &&
         (placement::AddressPattern::parse(match) ||
          std::ranges::count(topology.masters, match, &backend::ServerGroup::name) != 0);
}

/// An entry of the list, and the listed servers whose first match it is.
struct CredentialsUse {
  const Node* node = nullptr;
  bool has_server = false;
  bool has_unix = false;
};

void note_matches(const std::vector<ServerOptions>& servers,
                  const placement::ServerMatcher& matcher, std::vector<CredentialsUse>& uses) {
  for (const ServerOptions& server : servers) {
    if (const auto first = matcher.find(server)) {
      uses[*first].has_server = true;
      uses[*first].has_unix = uses[*first].has_unix || server.is_unix;
    }
  }
}

void check_credentials_match(const CredentialsUse& use, const CredentialsConfig& entry,
                             const backend::PoolOptions& options, Reader& reader) {
  const Node& node = *use.node;
  if (!use.has_server && !may_match_discovered(entry.match, options.topology)) {
    reader.note(Severity::Warning, node, kIdleCode, "match",
                "this entry has no effect, because it is the first match of no server",
                "write the name or the address that the pool lists; host names are not resolved");
  }
  if (use.has_unix && entry.tls && entry.tls->verify == net::TlsVerify::Full &&
      entry.tls->sni.empty()) {
    reader.fail(node, "E-missing", "sni",
                "'sni' is missing in 'tls': servers on Unix sockets have no name to verify",
                "write the name in their certificate, or verify: ca");
  }
}

}  // namespace

std::span<const Key<CredentialsConfig>> credentials_keys() {
  return kCredentialsKeys;
}

void read_server_credentials(PoolDraft& pool, Reader& reader) {
  const Node::Entry* const password = pool.node->find("server_auth");
  if (password != nullptr && pool.config.protocol == PoolProtocol::Memcache) {
    check_memcached_user(*password->key, "redis_user", pool.config.options.redis.user, reader);
  }
  const Node::Entry* const list = pool.node->find(kCredentialsKey);
  if (list == nullptr || list->value->items.empty() ||
      !reader.check_count(*list->value, kCredentialsKey, kServersMax)) {
    return;
  }
  PoolConfig& config = pool.config;
  placement::ServerMatcher matcher;
  std::vector<CredentialsUse> uses;
  for (const Node* const item : list->value->items) {
    CredentialsConfig entry;
    if (!read_credentials_entry(*item, config, reader, entry)) {
      continue;
    }
    if (matcher.contains(entry.match)) {
      reader.fail(*item, "E-dup", "match", "an earlier entry has the same 'match'",
                  "merge the two entries");
      continue;
    }
    matcher.add(entry.match);
    uses.push_back({.node = item});
    config.credentials.push_back(std::move(entry));
  }
  note_matches(config.options.servers, matcher, uses);
  for (const backend::ServerGroup& group : config.options.topology.groups) {
    note_matches(group.servers, matcher, uses);
  }
  for (std::size_t i = 0; i < uses.size(); ++i) {
    check_credentials_match(uses[i], config.credentials[i], config.options, reader);
  }
}

YamlValue write_server_credentials(const PoolConfig& pool, const Writer& writer) {
  std::vector<YamlValue> items;
  items.reserve(pool.credentials.size());
  for (const CredentialsConfig& entry : pool.credentials) {
    items.push_back(writer.flow_mapping(credentials_keys(), entry));
  }
  return items.empty() ? YamlValue() : yaml_block_list(items);
}

}  // namespace kvferry::config
