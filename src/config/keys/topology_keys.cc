// The keys that say how a pool finds its servers, and which of them serve reads.
#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_sections.h"
#include "config/pools/pool_reader.h"
#include "config/pools/topology_rules.h"
#include "config/reader.h"
#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"
#include "config/writer.h"
#include "proxy/placement/address_pattern.h"
#include "proxy/placement/server_label.h"

namespace kvferry::config {
namespace {

using backend::AddressRule;
using backend::ReadOptions;
using backend::ReadPriorities;
using backend::ServerGroup;
using backend::TopologyOptions;
using placement::ServerOptions;

constexpr std::size_t kTopologyNameBytesMax = 256;
constexpr std::int64_t kReadPriorityMax = 100;

/// Names of shards and zones appear in requests, log lines and INFO, so each is one word.
bool check_name(const Node& node, std::string_view key, Reader& reader) {
  const auto is_blank = [](unsigned char byte) { return byte <= 0x20 || byte == 0x7f; };
  if (node.is_scalar() && !node.text.empty() && node.text.size() <= kTopologyNameBytesMax &&
      std::ranges::none_of(node.text, is_blank)) {
    return true;
  }
  reader.fail(node, "E-type", key,
              fmt::format("a name in '{}' must be one word of at most {} bytes", key,
                          kTopologyNameBytesMax));
  return false;
}

bool check_entry_count(const Value& value, Reader& reader) {
  return reader.check_count(*value.node, value.info->name, kServersMax, value.info->hint);
}

std::vector<ServerOptions> read_server_list(const Value& value, Reader& reader) {
  const std::string_view key = value.info->name;
  std::vector<ServerOptions> servers;
  if (!check_entry_count(value, reader)) {
    return servers;
  }
  for (const Node* const item : value.node->items) {
    ServerOptions server;
    bool has_weight = false;
    AddressError error{.code = "E-type",
                       .message = fmt::format("an entry of '{}' must be an address, found {}", key,
                                              item->kind_text())};
    if (item->is_scalar()) {
      error = parse_server(item->text, {.weight_may_be_missing = true}, server, has_weight);
    }
    if (error.is_set()) {
      reader.fail(*item, error.code, key, error.message);
    } else if (server.discovery != placement::Discovery::None) {
      reader.fail(*item, "E-server", key, "dns+ and dnssrv+ cannot be used here",
                  "list each server by its own address or host name");
    } else if (server.host.starts_with(kDispatcherPrefix)) {
      reader.fail(*item, "E-server", key, "a dispatcher cannot be used here",
                  "list it in the 'servers' of a pool with a fixed list");
    } else {
      placement::fill_labels(server);
      servers.push_back(std::move(server));
    }
  }
  return servers;
}

YamlValue write_server_list(const std::vector<ServerOptions>& servers) {
  std::vector<std::string> texts;
  texts.reserve(servers.size());
  for (const ServerOptions& server : servers) {
    texts.push_back(server_text(server, server.weight != 1));
  }
  return texts.empty() ? YamlValue() : yaml_flow_list(texts);
}

struct GroupDraft {
  ServerGroup group;
  std::string zone;

  ServerGroup& settled() noexcept { return group; }
};

/// An entry of `masters` has the first kMasterKeyCount of these keys.
constexpr std::size_t kMasterKeyCount = 2;
constexpr Key<GroupDraft> kGroupKeys[] = {
    {{.name = "name",
      .type = ValueType::Text,
      .doc = "Name of the shard, which determines its keys. Required."},
     {[](GroupDraft& draft, const Value& value, Reader& reader) {
        if (check_name(*value.node, "name", reader)) {
          draft.group.name = value.text;
        }
      },
      write_field<GroupDraft, &ServerGroup::name>}},
    {{.name = "weight",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "1",
      .doc = "Relative share of the keys."},
     kField<GroupDraft, &ServerGroup::weight>},
    {{.name = "servers",
      .type = ValueType::List,
      .doc = "The primary, and then its replicas. Required."},
     {[](GroupDraft& draft, const Value& value, Reader& reader) {
        draft.group.servers = read_server_list(value, reader);
      },
      [](const ServerGroup& group, const Writer&) { return write_server_list(group.servers); }}},
    {{.name = "zone", .type = ValueType::Text, .doc = "Zone of all these servers."},
     {[](GroupDraft& draft, const Value& value, Reader& reader) {
        if (check_name(*value.node, "zone", reader)) {
          draft.zone = value.text;
        }
      },
      [](const ServerGroup& group, const Writer& writer) {
        return group.servers.empty() ? YamlValue() : writer.value(group.servers.front().zone);
      }}},
};

/// Returns a group without a name after an error.
ServerGroup read_shard(const Node& node, std::string_view key, Reader& reader) {
  const bool is_master = key == "masters";
  if (is_master && !node.is_mapping()) {
    return {.name = check_name(node, key, reader) ? node.text : "", .servers = {}};
  }
  if (!node.is_mapping() || node.find("name") == nullptr ||
      (!is_master && node.find("servers") == nullptr)) {
    reader.fail(node, "E-missing", key,
                fmt::format("an entry of '{}' needs {}", key,
                            is_master ? "'name'" : "the keys 'name' and 'servers'"));
    return {};
  }
  GroupDraft draft;
  const std::span<const Key<GroupDraft>> keys(kGroupKeys);
  reader.read_mapping(node, is_master ? keys.first(kMasterKeyCount) : keys,
                      {.noun = is_master ? "a master" : "a group"}, draft);
  for (ServerOptions& server : draft.group.servers) {
    server.zone = draft.zone;
    server.group = draft.group.name;
  }
  return std::move(draft.group);
}

std::vector<ServerGroup> read_shards(const Value& value, Reader& reader) {
  const std::string_view key = value.info->name;
  std::vector<ServerGroup> shards;
  if (!check_entry_count(value, reader)) {
    return shards;
  }
  std::set<std::string> names;
  std::set<std::string> servers;
  for (const Node* const item : value.node->items) {
    ServerGroup shard = read_shard(*item, key, reader);
    if (shard.name.empty()) {
      continue;
    }
    if (!names.insert(shard.name).second) {
      reader.fail(*item, "E-dup", key,
                  fmt::format("the name '{}' is used twice. Names place keys, so they must differ",
                              shard.name));
    }
    for (const ServerOptions& server : shard.servers) {
      const std::string address = fmt::format("{} {}", server.host, server.port);
      if (!servers.insert(server.label).second || !servers.insert(address).second) {
        reader.fail(*item, "E-dup", key,
                    fmt::format("server '{}' is listed twice in 'groups'", server.label));
      }
    }
    shards.push_back(std::move(shard));
  }
  return shards;
}

bool check_address_pattern(const Node& node, std::string_view key, Reader& reader) {
  if (node.is_scalar() && placement::AddressPattern::parse(node.text)) {
    return true;
  }
  reader.fail(node, "E-addr", key,
              fmt::format("'{}' selects nodes by host, host:port or CIDR network, found '{}'", key,
                          node.is_scalar() ? printable(node.text, kTopologyNameBytesMax)
                                           : std::string(node.kind_text())));
  return false;
}

bool check_rule_value(const Node& node, std::string_view key, Reader& reader) {
  if (key != "rewrite") {
    return check_name(node, key, reader);
  }
  if (node.is_scalar() && placement::parse_host_and_port(node.text)) {
    return true;
  }
  reader.fail(node, "E-addr", key, "a value of 'rewrite' must be a host or host:port");
  return false;
}

std::vector<AddressRule> read_address_rules(const Value& value, Reader& reader) {
  const std::string_view key = value.info->name;
  std::vector<AddressRule> rules;
  if (!check_entry_count(value, reader)) {
    return rules;
  }
  std::set<std::string_view> patterns;
  for (const Node::Entry& entry : value.node->entries) {
    if (!patterns.insert(entry.key->text).second) {
      reader.fail(*entry.key, "E-dup", key,
                  fmt::format("'{}' is given twice in '{}'", entry.key->text, key));
    } else if (check_address_pattern(*entry.key, key, reader) &&
               check_rule_value(*entry.value, key, reader)) {
      rules.push_back({.pattern = entry.key->text, .value = entry.value->text});
    }
  }
  return rules;
}

void read_zone_priorities(ReadOptions& reads, const Value& value, Reader& reader) {
  static constexpr KeyInfo kPriority{
      .name = "zones", .type = ValueType::Int, .most = kReadPriorityMax};
  for (const Node::Entry& entry : value.node->entries) {
    const std::optional<Value> priority = reader.read_value(kPriority, *entry.key, *entry.value);
    if (priority && check_name(*entry.key, "zones", reader) &&
        !reads.priorities.zones.emplace(entry.key->text, to_u32(*priority)).second) {
      reader.fail(*entry.key, "E-dup", "zones",
                  fmt::format("'{}' is given twice in 'zones'", entry.key->text));
    }
  }
}

YamlValue write_zone_priorities(const ReadOptions& reads, const Writer& /*writer*/) {
  YamlEntries entries;
  entries.reserve(reads.priorities.zones.size());
  for (const auto& [zone, priority] : reads.priorities.zones) {
    entries.emplace_back(zone, yaml_plain(std::to_string(priority)));
  }
  return entries.empty() ? YamlValue() : yaml_flow_mapping(entries);
}

constexpr Key<ReadOptions> kReadKeys[] = {
    {{.name = "policy",
      .type = ValueType::Enum,
      .default_text = "priority",
      .doc = "Read policy. The other settings need `priority`.",
      .choices = kReadWords},
     kField<ReadOptions, &ReadOptions::policy>},
    {{.name = "primary",
      .type = ValueType::Int,
      .most = kReadPriorityMax,
      .default_text = "50",
      .doc = "Rank of the primary; 0 means never."},
     kField<ReadOptions, &ReadOptions::priorities, &ReadPriorities::primary>},
    {{.name = "replica",
      .type = ValueType::Int,
      .most = kReadPriorityMax,
      .default_text = "50",
      .doc = "Rank of the replicas; 0 means never."},
     kField<ReadOptions, &ReadOptions::priorities, &ReadPriorities::replica>},
    {{.name = "zones", .type = ValueType::Mapping, .doc = "Ranks by zone name, from 0 to 100."},
     {read_zone_priorities, write_zone_priorities}},
};

void read_own_zone(PoolDraft& pool, const Value& value, Reader& reader) {
  if (check_name(*value.node, "zone", reader)) {
    options(pool).reads.zone = value.text;
  }
}

void read_allow_nodes(PoolDraft& pool, const Value& value, Reader& reader) {
  if (!check_entry_count(value, reader)) {
    return;
  }
  for (const Node* const item : value.node->items) {
    if (check_address_pattern(*item, "allow_nodes", reader)) {
      options(pool).topology.allow_nodes.push_back(item->text);
    }
  }
}

void read_read_policy(PoolDraft& pool, const Value& value, Reader& reader) {
  ReadOptions& reads = options(pool).reads;
  if (!value.node->is_mapping()) {
    reads.policy = static_cast<backend::ReadPolicy>(value.choice);
    return;
  }
  reads.policy = backend::ReadPolicy::Priority;
  reader.read_mapping<ReadOptions>(*value.node, kReadKeys, {.noun = "'read'"}, reads);
  if (!reader.is_script() && reads.policy != backend::ReadPolicy::Priority &&
      value.node->entries.size() > 1) {
    reader.fail_value(value, "E-range", "'primary', 'replica' and 'zones' need 'policy: priority'");
  } else if (reads.priorities.primary == 0 && reads.priorities.replica == 0) {
    reader.fail_value(value, "E-range",
                      "'primary' and 'replica' are both 0, so no server could serve a read");
  }
}

void read_max_lag(PoolDraft& pool, const Value& value, Reader& reader) {
  const auto is_valid = [](const WholeNumber& number, std::int64_t most) {
    return number.state == WholeNumber::State::Good && number.value > 0 && number.value <= most;
  };
  if (const WholeNumber time = parse_millis(value.text, true); is_valid(time, kDayMillis)) {
    options(pool).reads.max_lag_time = base::Millis(time.value);
  } else if (const WholeNumber size = parse_bytes(value.text); is_valid(size, 64 * kGigabyte)) {
    options(pool).reads.max_lag_bytes = static_cast<std::uint64_t>(size.value);
  } else {
    reader.fail_value(value, "E-range",
                      "'max_lag' must be a size from 1 to 64gb or a duration from 1ms to 24h, such "
                      "as 1mb or 5s");
  }
}

YamlValue write_masters(const PoolConfig& pool, const Writer& writer) {
  std::vector<YamlValue> items;
  items.reserve(pool.options.topology.masters.size());
  for (const ServerGroup& master : pool.options.topology.masters) {
    items.push_back(master.weight == 1 ? yaml_scalar(master.name)
                                       : writer.flow_mapping<GroupDraft>(kGroupKeys, master));
  }
  return yaml_block_list(items);
}

YamlValue write_groups(const PoolConfig& pool, const Writer& writer) {
  std::vector<YamlValue> items;
  items.reserve(pool.options.topology.groups.size());
  for (const ServerGroup& group : pool.options.topology.groups) {
    items.push_back(writer.flow_mapping<GroupDraft>(kGroupKeys, group));
  }
  return yaml_block_list(items);
}

YamlValue write_refresh_interval(const PoolConfig& pool, const Writer& writer) {
  const TopologyOptions& topology = pool.options.topology;
  const bool is_default = topology.refresh_interval == default_refresh_interval(topology.kind);
  return is_default && writer.form() == YamlForm::Changes ? YamlValue()
                                                          : writer.value(topology.refresh_interval);
}

YamlValue write_address_rules(const std::vector<AddressRule>& rules) {
  YamlEntries entries;
  entries.reserve(rules.size());
  for (const AddressRule& rule : rules) {
    entries.emplace_back(rule.pattern, yaml_scalar(rule.value));
  }
  return yaml_block_mapping(entries);
}

YamlValue write_read_policy(const PoolConfig& pool, const Writer& writer) {
  const ReadOptions& reads = pool.options.reads;
  return reads.policy == backend::ReadPolicy::Priority
             ? writer.flow_mapping<ReadOptions>(kReadKeys, reads)
             : yaml_plain(kReadWords[static_cast<std::size_t>(reads.policy)]);
}

YamlValue write_max_lag(const PoolConfig& pool, const Writer& /*writer*/) {
  const ReadOptions& reads = pool.options.reads;
  if (reads.max_lag_time.count() != 0) {
    return yaml_plain(millis_text(reads.max_lag_time.count()));
  }
  return reads.max_lag_bytes == 0 ? YamlValue() : yaml_plain(bytes_text(reads.max_lag_bytes));
}

template <auto Member>
constexpr auto kTopologyField = kOptionField<&backend::PoolOptions::topology, Member>;

template <auto Member, auto Read>
void read_topology(PoolDraft& pool, const Value& value, Reader& reader) {
  options(pool).topology.*Member = Read(value, reader);
}
template <auto Member, auto Read, auto Write>
constexpr Binding<PoolDraft> kTopologyValue{
    read_topology<Member, Read>,
    [](const PoolConfig& pool, const Writer&) { return Write(pool.options.topology.*Member); }};

constexpr Key<PoolDraft> kTopologyKeys[] = {
    {{.name = "sentinels",
      .type = ValueType::List,
      .hint = "write a list such as [10.0.0.1:26379, 10.0.0.2:26379]",
      .doc = "Sentinel addresses. Without `masters`, the names in `servers` are the master names, "
             "and their addresses are ignored.",
      .scope = Scope::Sentinel},
     kTopologyValue<&TopologyOptions::sentinels, read_server_list, write_server_list>},
    {{.name = "masters",
      .type = ValueType::List,
      .hint = "write a list such as [mymaster]",
      .doc = "One master per shard: a name, or `{name: m1, weight: 2}`. Names determine key "
             "placement.",
      .scope = Scope::Sentinel,
      .lua = InLua::Accepted},
     {read_topology<&TopologyOptions::masters, read_shards>, write_masters}},
    {{.name = "sentinel_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password for the Sentinels. `redis_auth` is not sent to them.",
      .scope = Scope::Sentinel},
     kPoolField<&PoolConfig::sentinel_auth>},
    {{.name = "sentinel_user",
      .type = ValueType::Text,
      .most = 256,
      .doc = "User name that goes with `sentinel_auth`.",
      .scope = Scope::Sentinel},
     kTopologyField<&TopologyOptions::sentinel_user>},
    {{.name = "groups",
      .type = ValueType::List,
      .hint = "write a list such as [{name: g1, servers: [10.0.0.1:6379, 10.0.0.2:6379]}]",
      .doc = "Shards with replicas, instead of `servers`: `{name: g1, servers: [primary, replica, "
             "...]}`, with optional `weight` and `zone`. Names determine key placement.",
      .scope = Scope::Groups},
     {read_topology<&TopologyOptions::groups, read_shards>, write_groups}},
    {{.name = "role_source",
      .type = ValueType::Enum,
      .default_text = "config",
      .doc = "A group's primary is its first server (`config`), or the one that reports that role "
             "(`probe`).",
      .choices = kRoleSourceWords,
      .scope = Scope::Groups,
      .lua = InLua::Accepted},
     kTopologyField<&TopologyOptions::role_source>},
    {{.name = "refresh_interval",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .doc = "Interval between topology refreshes; by default 5s for a cluster, and 1s for "
             "Sentinel and groups.",
      .scope = Scope::Replicated,
      .lua = InLua::Accepted},
     {read_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::topology,
                 &TopologyOptions::refresh_interval>,
      write_refresh_interval}},
    {{.name = "refresh_min",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "100ms",
      .doc = "Shortest time between two topology refreshes.",
      .scope = Scope::Replicated,
      .lua = InLua::Refused},
     kTopologyField<&TopologyOptions::refresh_min>},
    {{.name = "prefer",
      .type = ValueType::Enum,
      .default_text = "auto",
      .doc = "Address used for a cluster node that announces both; `auto` follows the cluster, "
             "unless the pool lists an IP address of a node.",
      .choices = kPreferWords,
      .scope = Scope::Cluster,
      .lua = InLua::Refused},
     kTopologyField<&TopologyOptions::prefer>},
    {{.name = "rewrite",
      .type = ValueType::Mapping,
      .hint = R"(write a mapping such as {"172.17.0.2:6379": "10.0.0.1:7001"})",
      .doc = "Mapping from announced hosts, `host:port` pairs or CIDR networks to a reachable host "
             "or `host:port`.",
      .scope = Scope::Announcing,
      .lua = InLua::Refused},
     kTopologyValue<&TopologyOptions::rewrite, read_address_rules, write_address_rules>},
    {{.name = "allow_nodes",
      .type = ValueType::List,
      .hint = "write a list such as [10.0.0.0/16]",
      .doc = "Hosts, `host:port` pairs and CIDR networks that discovered servers must match, after "
             "`rewrite`. By default all are allowed.",
      .scope = Scope::Announcing,
      .lua = InLua::Refused},
     {read_allow_nodes,
      write_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::topology,
                  &TopologyOptions::allow_nodes>}},
    {{.name = "tryagain_timeout",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "500ms",
      .doc = "Time limit for retries after `TRYAGAIN`.",
      .scope = Scope::Cluster,
      .lua = InLua::Accepted},
     kTopologyField<&TopologyOptions::tryagain_timeout>},
    {{.name = "clusterdown_wait",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "Time limit for retries after `CLUSTERDOWN`.",
      .scope = Scope::Cluster,
      .lua = InLua::Accepted},
     kTopologyField<&TopologyOptions::clusterdown_wait>},
    {{.name = "read",
      .type = ValueType::EnumOrMapping,
      .default_text = "primary",
      .doc = "[Read policy](../proxy.md#reads-from-replicas). `{policy: priority, primary: 60, "
             "replica: 50, zones: {a: 100}}` ranks roles and zones from 0 (never) to 100.",
      .choices = kReadWords,
      .scope = Scope::RedisServers,
      .lua = InLua::Accepted},
     {read_read_policy, write_read_policy}},
    {{.name = "zone",
      .type = ValueType::Text,
      .most = 256,
      .doc = "This process's zone, for `read: zone` and `zone_any`.",
      .scope = Scope::Replicated,
      .lua = InLua::Accepted},
     {read_own_zone, write_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::reads,
                                 &backend::ReadOptions::zone>}},
    {{.name = "zones",
      .type = ValueType::Mapping,
      .hint = "write a mapping such as {10.0.1.0/24: zone-a}",
      .doc = "Mapping from hosts, `host:port` pairs and CIDR networks to zones.",
      .scope = Scope::Replicated,
      .lua = InLua::Refused},
     kTopologyValue<&TopologyOptions::zones, read_address_rules, write_address_rules>},
    {{.name = "max_lag",
      .type = ValueType::Text,
      .most = 256,
      .doc = "Replication lag, such as `1mb` or `5s`, beyond which a replica serves no reads.",
      .scope = Scope::Replicated,
      .lua = InLua::Accepted},
     {read_max_lag, write_max_lag}},
    {{.name = "read_your_writes",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "Time after a write that the client reads that shard from its primary.",
      .scope = Scope::Replicated,
      .lua = InLua::Accepted},
     kOptionField<&backend::PoolOptions::reads, &backend::ReadOptions::read_your_writes>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_topology_keys() {
  return kTopologyKeys;
}

std::vector<const KeyInfo*> group_key_infos() {
  return infos_of<GroupDraft>(kGroupKeys);
}

std::vector<const KeyInfo*> read_key_infos() {
  return infos_of<ReadOptions>(kReadKeys);
}

}  // namespace kvferry::config
