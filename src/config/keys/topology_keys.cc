// The keys that say how a pool finds its servers, and which of them serve reads.
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "config/pools/topology_values.h"

namespace kvferry::config {
namespace {

template <auto Member>
constexpr auto kTopologyField = kOptionField<&backend::PoolOptions::topology, Member>;

constexpr Key<PoolDraft> kTopologyKeys[] = {
    {{.name = "sentinels",
      .type = ValueType::List,
      .hint = "write a list such as [10.0.0.1:26379, 10.0.0.2:26379]",
      .doc = "Sentinel addresses. Without `masters`, the names in `servers` are the master names, "
             "and their addresses are ignored.",
      .scope = Scope::RedisServers},
     {read_sentinels, write_sentinels}},
    {{.name = "masters",
      .type = ValueType::List,
      .hint = "write a list such as [mymaster]",
      .doc = "One master per shard: a name, or `{name: m1, weight: 2}`. Names determine key "
             "placement.",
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
      .doc = "Shards with replicas, instead of `servers`: `{name: g1, servers: [primary, replica, "
             "...]}`, with optional `weight` and `zone`. Names determine key placement.",
      .scope = Scope::RedisServers},
     {read_groups, write_groups}},
    {{.name = "role_source",
      .type = ValueType::Enum,
      .default_text = "config",
      .doc = "A group's primary is its first server (`config`), or the one that reports that role "
             "(`probe`).",
      .choices = kRoleSourceWords,
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::role_source>},
    {{.name = "refresh_interval",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .doc = "Interval between topology refreshes; by default 5s for a cluster, and 1s for "
             "Sentinel and groups.",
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
      .doc = "Address used for a cluster node that announces both.",
      .choices = kPreferWords,
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::prefer>},
    {{.name = "rewrite",
      .type = ValueType::Mapping,
      .hint = R"(write a mapping such as {"172.17.0.2:6379": "10.0.0.1:7001"})",
      .doc = "Mapping from announced hosts, `host:port` pairs or CIDR networks to a reachable host "
             "or `host:port`.",
      .scope = Scope::RedisServers},
     {read_rewrite,
      [](const PoolConfig& pool, const Writer&) {
        return write_address_rules(pool.options.topology.rewrite);
      }}},
    {{.name = "allow_nodes",
      .type = ValueType::List,
      .hint = "write a list such as [10.0.0.0/16]",
      .doc = "Hosts, `host:port` pairs and CIDR networks that discovered servers must match, after "
             "`rewrite`. By default all are allowed.",
      .scope = Scope::RedisServers},
     {read_allow_nodes,
      write_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::topology,
                  &backend::TopologyOptions::allow_nodes>}},
    {{.name = "tryagain_timeout",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "500ms",
      .doc = "Time limit for retries after `TRYAGAIN`.",
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::tryagain_timeout>},
    {{.name = "clusterdown_wait",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "Time limit for retries after `CLUSTERDOWN`.",
      .scope = Scope::RedisServers},
     kTopologyField<&backend::TopologyOptions::clusterdown_wait>},
    {{.name = "read",
      .type = ValueType::EnumOrMapping,
      .default_text = "primary",
      .doc = "[Read policy](redis.md#reads-from-replicas). `{policy: priority, primary: 60, "
             "replica: 50, zones: {a: 100}}` ranks roles and zones from 0 (never) to 100.",
      .choices = kReadWords,
      .scope = Scope::RedisServers},
     {read_read_policy, write_read_policy}},
    {{.name = "zone",
      .type = ValueType::Text,
      .most = 256,
      .doc = "This process's zone, for `read: zone` and `zone_any`.",
      .scope = Scope::RedisServers},
     {read_own_zone, write_field<PoolDraft, &PoolConfig::options, &backend::PoolOptions::reads,
                                 &backend::ReadOptions::zone>}},
    {{.name = "zones",
      .type = ValueType::Mapping,
      .hint = "write a mapping such as {10.0.1.0/24: zone-a}",
      .doc = "Mapping from hosts, `host:port` pairs and CIDR networks to zones.",
      .scope = Scope::RedisServers},
     {read_zones, [](const PoolConfig& pool,
                     const Writer&) { return write_address_rules(pool.options.topology.zones); }}},
    {{.name = "max_lag",
      .type = ValueType::Text,
      .most = 256,
      .doc = "Replication lag, such as `1mb` or `5s`, beyond which a replica serves no reads.",
      .scope = Scope::RedisServers},
     {read_max_lag, write_max_lag}},
    {{.name = "read_your_writes",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "Time after a write that the client reads that shard from its primary.",
      .scope = Scope::RedisServers},
     kOptionField<&backend::PoolOptions::reads, &backend::ReadOptions::read_your_writes>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_topology_keys() {
  return kTopologyKeys;
}

}  // namespace kvferry::config
