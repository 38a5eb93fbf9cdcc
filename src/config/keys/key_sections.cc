#include "config/keys/key_sections.h"

#include <algorithm>
#include <fmt/format.h>

#include "config/keys/flash_keys.h"
#include "config/keys/observation_keys.h"
#include "config/pools/credentials_reader.h"
#include "config/pools/redis_command_reader.h"
#include "config/pools/redis_reader.h"
#include "config/ring/dynomite_reader.h"
#include "config/ring/seed_reader.h"
#include "config/routes/lua_reader.h"
#include "config/routes/route_reader.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kLuaNote =
    R"(They run a [script](../lua.md#with-pools-of-a-yaml-file) that reaches the file's pools through `mcp.named_pool`.
A reload runs the scripts again, but changing `file` or `arg` needs a restart.)";

constexpr std::string_view kRoutesNote =
    R"(Each entry is a listener that routes requests among pools, which then need no listener of their own. Routes can be
nested; see [routes.md](../routes.md), [examples/routes.yml](../../examples/routes.yml) and, for Redis, [these rules](../routes.md#routes-for-redis). The embedded store serves both protocols.

Many routes keep [a multi-key `get`](commands.md#multi-key-gets) together. Routes buffer whole values, and refuse
memcached's keyless commands, such as `flush_all`. Their counters appear in `stats routes` and `kvferry_route_events_total`, by default under the
entry's name and the key prefix.)";

constexpr std::string_view kConvergenceNote =
    R"(They need `convergence: on`, under which `read_consistency` and `write_consistency` default to `DC_QUORUM`.

Convergence is on by default if the node has `managed`, `durable`, `store`, `sentinel_listen` or `cluster_listen`, or a setting below that Dynomite
lacks. Dynomite has `read_repairs_enabled`, `enable_hinted_handoff`, `hint_dir`, `hint_store_max_bytes` and `hint_ttl_seconds`. With `gossip_compat: c`,
the default stays `off`.

With convergence, changing one of these settings needs a restart, as does changing a bucket type's
`n_val` or `ordering_datacenter`. `kvferry ring FILE...` reports files that disagree on ring-wide settings.

Convergence is refused with `gossip_compat: c`, and with a store pool that has `on_return: flush` or any `on_down` but `keep`.
`conn_msg_rate`, `local_peer_connections` and `remote_peer_connections` do not apply to versioned requests.)";

template <typename Target, typename Select>
std::vector<const KeyInfo*> infos_where(std::span<const Key<Target>> keys, Select select) {
  std::vector<const KeyInfo*> infos = infos_of(keys);
  std::erase_if(infos, [&](const KeyInfo* info) { return !select(*info); });
  return infos;
}

/// Returns our own pool keys whose scope lies from `first` to `last`.
std::vector<const KeyInfo*> own_pool_infos(Scope first, Scope last) {
  return infos_where(pool_keys(), [=](const KeyInfo& info) {
    return info.origin == Origin::Kvferry && info.scope >= first && info.scope <= last;
  });
}

bool is_for_every_pool(const KeyInfo& info) {
  constexpr std::string_view kNames[] = {
      "dialect",        "protocol",     "body_timeout",    "client_idle_timeout",
      "client_max_age", "reply_buffer", "error_style",     "slow_client_timeout",
      "flush_delay_us", "present_as",   "cluster_announce"};
  return std::ranges::count(kNames, info.name) != 0;
}

bool is_for_durable_store(const KeyInfo& info) {
  return info.name.starts_with("durable");
}

bool is_for_servers(const KeyInfo& info) {
  return !is_for_every_pool(info) && !is_for_durable_store(info);
}

/// Returns those of our own keys for any protocol that `select` accepts. The scope alone cannot
/// separate the keys for servers, because a store accepts most of them with only a warning.
std::vector<const KeyInfo*> general_pool_infos(bool (*select)(const KeyInfo&)) {
  std::vector<const KeyInfo*> infos = own_pool_infos(Scope::All, Scope::Servers);
  std::erase_if(infos, [select](const KeyInfo* info) { return !select(*info); });
  return infos;
}

std::vector<KeySection> pool_sections() {
  const auto is_inherited = [](const KeyInfo& info) { return info.origin == Origin::Twemproxy; };
  return {
      {"Keys of a pool that twemproxy has", "in a pool",
       "They keep twemproxy's names and meanings.", infos_where(pool_keys(), is_inherited),
       KeyHome::Pool},
      {"Keys for every pool", "in a pool",
       "Like the settings below, they also work in nutcracker pools, but twemproxy does not know "
       "them.",
       general_pool_infos(is_for_every_pool), KeyHome::Pool},
      {"Keys for pools of servers", "in a pool", "It must have memcached or Redis servers.",
       general_pool_infos(is_for_servers), KeyHome::Pool},
      {"Keys for durable stores", "in a pool", "It must have `protocol: store`.",
       general_pool_infos(is_for_durable_store), KeyHome::Pool},
      {"Keys for Redis clients", "in a pool", "It must be a Redis pool or a store.",
       own_pool_infos(Scope::RedisClients, Scope::RedisClients), KeyHome::Pool},
      {"Keys for Redis servers", "in a pool", "It must be a Redis pool.",
       own_pool_infos(Scope::RedisServers, Scope::RedisServers), KeyHome::Pool},
      {"Keys for pools with replicas", "in a pool",
       "It must follow a Redis Cluster or Sentinel, or have `groups`. Only cluster and Sentinel "
       "pools take `rewrite` and `allow_nodes`.",
       own_pool_infos(Scope::Replicated, Scope::Announcing), KeyHome::Pool},
      {"Keys for Redis Cluster", "in a pool", "It must have `protocol: redis_cluster`.",
       own_pool_infos(Scope::Cluster, Scope::Cluster), KeyHome::Pool},
      {"Keys for Sentinel", "in a pool", "It must have `protocol: redis_sentinel`.",
       own_pool_infos(Scope::Sentinel, Scope::Sentinel), KeyHome::Pool},
      {"Keys for groups", "in a pool", "It must have `protocol: redis`.",
       own_pool_infos(Scope::Groups, Scope::Groups), KeyHome::Pool},
      {"Groups and masters", "in an entry of `groups`",
       "An entry of `masters` may have `name` and `weight`.", group_key_infos()},
      {"Server credentials", "in an entry of `server_credentials`",
       "A server uses the first entry that matches it; see "
       "[security.md](../security.md#logging-in-to-the-servers).",
       infos_of(credentials_keys())},
      {"Read priorities", "under a pool's `read`", {}, read_key_infos()},
      {"Commands", "in an entry of `commands`",
       "An example is `commands: {json.get: {first: 1, readonly: true}}`.",
       infos_of(command_keys())},
      {"Emulation", "under a pool's `emulate`", {}, infos_of(emulation_keys())},
      {"Latency monitors", "in an entry of `latency_monitors`", {}, infos_of(latency_keys())},
      {"Listeners", "in an entry of `listen`", "An entry is an address or such a mapping.",
       infos_of(listener_keys())},
      {"TLS of a listener", "under a listener's `tls`",
       "Paths are relative to the working directory, and a reload rereads the files for new "
       "connections.",
       infos_of(listener_tls_keys())},
      {"TLS to servers", "under a pool's `tls`", {}, infos_of(server_tls_keys())},
  };
}

std::vector<KeySection> process_sections() {
  return {
      {"The process", "under `kvferry:`", {}, infos_of(process_keys())},
      {"Log", "under `kvferry: log:`", {}, infos_of(log_keys())},
      {"Admin", "under `kvferry: admin:`", {}, infos_of(admin_keys()), KeyHome::Admin},
      {"Store", "under `kvferry: store:`", {}, infos_of(store_keys())},
      {"Flash tier", "under `kvferry: store: flash:`",
       "A change of the first five needs a restart.", infos_of(flash_keys())},
      {"Hot keys", "under `kvferry: hot_keys:`", {}, infos_of(hot_key_keys())},
      {"Tracing", "under `kvferry: observability:`", "A ring node may have `observability` too.",
       infos_of(tracing_keys())},
      {"Lua", "under `kvferry: lua:`", kLuaNote, infos_of(lua_keys())},
  };
}

std::vector<KeySection> route_sections() {
  std::vector<KeySection> sections{{"Routes", "in an entry of `kvferry: routes:`", kRoutesNote,
                                    infos_of(route_entry_keys()), KeyHome::RouteEntry}};
  for (const RouteKindInfo& kind : route_kinds()) {
    sections.push_back({.title = kind.word,
                        .place = fmt::format("in the route `{}`", kind.word),
                        .keys = infos_of(kind.keys),
                        .is_route = true});
  }
  return sections;
}

std::vector<KeySection> ring_sections() {
  const auto converges = [](const KeyInfo& info) { return has_key(convergence_keys(), info.name); };
  return {
      {"Ring node", "in a ring node",
       "A [ring node](../ring.md) is a top-level mapping with a setting that only Dynomite has, "
       "such "
       "as `dyn_listen`.",
       infos_where(node_keys(), [&](const KeyInfo& info) { return !converges(info); }),
       KeyHome::RingNode},
      {"Convergence", "in a ring node", kConvergenceNote, infos_where(node_keys(), converges),
       KeyHome::RingNode},
      {"Bucket types", "in an entry of `bucket_types`", {}, infos_of(bucket_type_keys())},
      {"TLS profiles", "in an entry of `peer_tls_profiles`", {}, infos_of(peer_profile_keys())},
      {"Seed options", "under a ring node's `dyn_seed_options`",
       "They configure a [seed provider](../reference/ring.md#seed-providers). Changing them, or "
       "their certificates, needs a restart.",
       seed_option_infos()},
  };
}

}  // namespace

std::span<const KeySection> key_sections() {
  static const std::vector<KeySection> kAll = [] {
    std::vector<KeySection> all;
    for (const auto& part :
         {pool_sections(), process_sections(), route_sections(), ring_sections()}) {
      all.insert(all.end(), part.begin(), part.end());
    }
    return all;
  }();
  return kAll;
}

const KeySection* find_key_section(const KeyInfo& key) {
  for (const KeySection& section : key_sections()) {
    if (std::ranges::find(section.keys, &key) != section.keys.end()) {
      return &section;
    }
  }
  return nullptr;
}

}  // namespace kvferry::config
