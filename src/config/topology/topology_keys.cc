// The keys that say how a pool finds its servers, and which of them serve reads.
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pool_draft.h"
#include "config/topology/topology_values.h"

namespace kvferry::config {
namespace {

template <auto Member>
constexpr auto kTopologyField = kOptionField<&backend::PoolOptions::topology, Member>;

constexpr Key<PoolDraft> kTopologyKeys[] = {
    {{.name = "sentinels",
      .type = ValueType::List,
      .hint = "write a list such as [10.0.0.1:26379, 10.0.0.2:26379]",
      .doc = "Addresses of the Sentinels. Without `masters`, the names in `servers` are the master "
             "names, and their addresses are ignored.",
      .scope = Scope::RedisServers},
     {read_sentinels, write_sentinels}},
    {{.name = "masters",
      .type = ValueType::List,
      .hint = "write a list such as [mymaster]",
      .doc = "The masters that the Sentinels monitor, one for each shard: a name, or `{name: m1, "
             "weight: 2}`. Keys are placed by these names.",
      .scope = Scope::RedisServers},
     {read_masters, write_masters}},
    {{.name = "sentinel_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password for the Sentinels. `redis_auth` is not sent to them.",
      .scope = Scope::RedisServers},
     kPoolField<&PoolConfig::sentinel_auth>},
    {{.name = "sentinel_user",
      .type = ValueType::Text,
      .most = 256,
      .doc = "User name that goes with `sentinel_auth`.",
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::sentinel_user>},
    {{.name = "groups",
      .type = ValueType::List,
      .hint = "write a list such as [{name: g1, servers: [10.0.0.1:6379, 10.0.0.2:6379]}]",
      .doc = "Replaces `servers` with shards that have replicas: `{name: g1, servers: [primary, "
             "replica, ...]}`, optionally with `weight` and `zone`. Keys are placed by the names.",
      .scope = Scope::RedisServers},
     {read_groups, write_groups}},
    {{.name = "role_source",
      .type = ValueType::Enum,
      .default_text = "config",
      .doc = "Which server of a group is its primary. config: the first. probe: the one that "
             "reports that role.",
      .choices = kRoleSourceWords,
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::role_source>},
    {{.name = "refresh_interval",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .doc = "Interval between topology refreshes: 5s by default for a cluster, 1s for Sentinel "
             "and groups. Redirects and failures cause earlier ones.",
      .scope = Scope::RedisServers},
     {read_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::topology,
                 &backend::TopologyOptions::refresh_interval>,
      write_refresh_interval}},
    {{.name = "refresh_min",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "100ms",
      .doc = "Shortest time between two topology refreshes.",
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::refresh_min>},
    {{.name = "prefer",
      .type = ValueType::Enum,
      .default_text = "ip",
      .doc = "Which address to use for a cluster node that announces both.",
      .choices = kPreferWords,
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::prefer>},
    {{.name = "rewrite",
      .type = ValueType::Mapping,
      .hint = "write a mapping such as {\"172.17.0.2:6379\": \"10.0.0.1:7001\"}",
      .doc = "Maps addresses that a cluster or Sentinel announces to reachable ones. A key is a "
             "host, `host:port` or a CIDR network, and its value is a host or `host:port`.",
      .scope = Scope::RedisServers},
     {read_rewrite,
      [](const PoolConfig& pool, const Writer&) {
        return write_address_rules(pool.options.topology.rewrite);
      }}},
    {{.name = "allow_nodes",
      .type = ValueType::List,
      .hint = "write a list such as [10.0.0.0/16]",
      .doc = "The hosts, `host:port` pairs and CIDR networks that a cluster or Sentinel may direct "
             "kvferry to. Without this key, all are allowed.",
      .scope = Scope::RedisServers},
     {read_allow_nodes,
      write_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::topology,
                  &backend::TopologyOptions::allow_nodes>}},
    {{.name = "tryagain_timeout",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "500ms",
      .doc = "How long a request is retried while a cluster answers `TRYAGAIN`.",
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::tryagain_timeout>},
    {{.name = "clusterdown_wait",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "How long a request is retried while a cluster answers `CLUSTERDOWN`.",
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::clusterdown_wait>},
    {{.name = "read",
      .type = ValueType::EnumOrMapping,
      .default_text = "primary",
      .doc = "Which servers of a shard serve reads. `{policy: priority, primary: 60, replica: 50, "
             "zones: {a: 100}}` ranks roles and zones from 0 (never) to 100.",
      .choices = kReadWords,
      .scope = Scope::RedisServers},
     {read_read_policy, write_read_policy}},
    {{.name = "zone",
      .type = ValueType::Text,
      .most = 256,
      .doc = "The zone of this kvferry process, for `read: zone` and `zone_any`.",
      .scope = Scope::RedisServers},
     {read_own_zone, write_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::reads,
                                 &backend::ReadOptions::zone>}},
    {{.name = "zones",
      .type = ValueType::Mapping,
      .hint = "write a mapping such as {10.0.1.0/24: zone-a}",
      .doc = "Maps hosts, `host:port` pairs and CIDR networks to the zones of their servers.",
      .scope = Scope::RedisServers},
     {read_zones, [](const PoolConfig& pool,
                     const Writer&) { return write_address_rules(pool.options.topology.zones); }}},
    {{.name = "max_lag",
      .type = ValueType::Text,
      .most = 256,
      .doc = "A replica that is further behind its primary serves no reads. The value is a size, "
             "such as `1mb`, or a duration, such as `5s`.",
      .scope = Scope::RedisServers},
     {read_max_lag, write_max_lag}},
    {{.name = "read_your_writes",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "After a client writes to a shard, its reads of that shard go to the primary for this "
             "long.",
      .scope = Scope::RedisServers},
     kOptionField<&backend::PoolOptions::reads, &backend::ReadOptions::read_your_writes>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_topology_keys() {
  return kTopologyKeys;
}

}  // namespace kvferry::config
