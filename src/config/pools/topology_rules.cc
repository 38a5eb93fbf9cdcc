#include "config/pools/topology_rules.h"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <string>
#include <vector>

#include "config/choices.h"
#include "config/reader.h"

namespace kvferry::config {
namespace {

using backend::TopologyKind;

constexpr base::Millis kClusterRefreshInterval{5000};

/// Checks the topology keys of one pool.
class TopologyRules {
 public:
  TopologyRules(PoolDraft& pool, Reader& reader)
      : pool_(pool), options_(pool.config.options), reader_(reader) {}

  void settle();

 private:
  bool has(std::string_view key) const { return pool_.node->find(key) != nullptr; }
  const Node& place_of(std::string_view key) const {
    const Node::Entry* const entry = pool_.node->find(key);
    return entry == nullptr ? *pool_.name_node : *entry->key;
  }
  void refuse(std::string_view key, std::string_view predicate, std::string_view hint) {
    reader_.fail(place_of(key), "E-range", key, fmt::format("'{}' {}", key, predicate), hint);
  }
  void require(std::string_view key, std::string_view hint) {
    reader_.require(*pool_.node, *pool_.name_node, key, hint);
  }

  bool has_discovery() const;
  TopologyKind find_kind() const;
  void settle_cluster();
  void settle_sentinel();
  void take_masters_from_servers();
  void check_dns();
  void check_replicated();
  void check_reads();

  PoolDraft& pool_;
  backend::PoolOptions& options_;
  Reader& reader_;
};

bool TopologyRules::has_discovery() const {
  return std::ranges::any_of(options_.servers, [](const placement::ServerOptions& server) {
    return server.discovery != placement::Discovery::None;
  });
}

TopologyKind TopologyRules::find_kind() const {
  if (options_.topology.kind != TopologyKind::Fixed) {
    return options_.topology.kind;
  }
  if (pool_.config.is_redis() && has("sentinels")) {
    return TopologyKind::Sentinel;
  }
  if (pool_.config.is_redis() && has("groups")) {
    return TopologyKind::Groups;
  }
  return has_discovery() ? TopologyKind::Dns : TopologyKind::Fixed;
}

void TopologyRules::settle() {
  const TopologyKind kind = options_.topology.kind = find_kind();
  if (kind == TopologyKind::Dns) {
    check_dns();
  }
  if (!pool_.config.is_redis()) {
    return;  // The scopes of the key table refuse the other keys.
  }
  for (const Key<PoolDraft>& key : pool_keys()) {
    if (has(key.info.name) && !applies_to_topology(key.info.scope, kind)) {
      refuse(key.info.name, scope_refusal(key.info.scope, kind), {});
    }
  }
  if (!has("refresh_interval")) {
    options_.topology.refresh_interval = default_refresh_interval(kind);
  }
  if (kind == TopologyKind::Cluster) {
    settle_cluster();
  } else if (kind == TopologyKind::Sentinel) {
    settle_sentinel();
  } else if (kind == TopologyKind::Groups && has("servers")) {
    refuse("servers", "cannot be used together with 'groups'", "make each server a group");
  }
  if (applies_to_topology(Scope::Replicated, kind)) {
    check_replicated();
  }
  check_reads();
}

void TopologyRules::settle_cluster() {
  if (has("hash_tag") && options_.placement.hash_tag != "{}") {
    refuse("hash_tag", "cannot be changed: a Redis Cluster always uses \"{}\"", "remove the key");
  }
  if (options_.on_down != backend::OnDown::Keep) {
    refuse(has("on_down") ? "on_down" : "auto_eject_hosts",
           "cannot move keys in a Redis Cluster, which fails over by itself", "remove the key");
  }
  if (has_discovery()) {
    refuse("servers", "of a Redis Cluster cannot use dns+ or dnssrv+",
           "write the host name and port alone; the cluster reports its other nodes");
  }
  options_.placement.hash = placement::HashKind::Crc16Slot;
  options_.placement.hash_tag = "{}";
  if (!has("databases")) {
    options_.redis.databases = 1;
  }
}

void TopologyRules::settle_sentinel() {
  if (options_.topology.sentinels.empty()) {
    require("sentinels", "add a list such as sentinels: [10.0.0.1:26379]");
  }
  if (!has("servers")) {
    require("masters", "add the names that the Sentinels monitor, such as masters: [mymaster]");
  } else if (has("masters")) {
    refuse("servers", "cannot be used together with 'masters'",
           "remove 'servers'; the Sentinels report the addresses");
  } else {
    take_masters_from_servers();
  }
  if (has("sentinel_user") && !has("sentinel_auth")) {
    require("sentinel_auth", "'sentinel_user' needs its password");
  }
}

/// Reads each entry of `servers` as a master name, which is the form that twemproxy documents.
void TopologyRules::take_masters_from_servers() {
  std::set<std::string_view> names;
  for (std::size_t index = 0; index < options_.servers.size(); ++index) {
    const placement::ServerOptions& server = options_.servers[index];
    if (server.name.empty() || !names.insert(server.name).second) {
      reader_.fail(
          *pool_.server_nodes[index], "E-server", "servers",
          "with 'sentinels', each server needs a name of its own, which is its master name",
          "replace 'servers' with a list such as masters: [mymaster]");
    }
    options_.topology.masters.push_back(
        {.name = server.name, .weight = server.weight, .servers = {}});
  }
  options_.servers.clear();
  pool_.server_nodes.clear();
  options_.placement.weights_given = true;
}

void TopologyRules::check_dns() {
  if (options_.redis.auth_mode == backend::AuthMode::Passthrough) {
    refuse("auth_mode",
           "cannot be 'passthrough' with DNS entries: kvferry has no login with which to flush a "
           "server that gains keys",
           "list the servers, or write auth_mode: proxy");
  }
  const placement::DistributionKind distribution = options_.placement.distribution;
  if (distribution == placement::DistributionKind::Modula ||
      distribution == placement::DistributionKind::Jump) {
    reader_.note(
        Severity::Warning, place_of("distribution"), "W17", "distribution",
        fmt::format("'distribution: {}' can move most keys when DNS adds or removes a server",
                    kDistributionWords[static_cast<std::size_t>(distribution)]),
        "ketama and rendezvous move only the keys of that server");
  }
}

void TopologyRules::check_replicated() {
  const backend::TopologyOptions& topology = options_.topology;
  if (options_.on_return == backend::OnReturn::Flush) {
    refuse("on_return", "cannot be 'flush' in a pool with replicas: it would delete current data",
           "remove the key");
  }
  if (has("refresh_min") && topology.refresh_min > topology.refresh_interval) {
    refuse("refresh_min",
           fmt::format("must not be above 'refresh_interval' ({} ms)",
                       topology.refresh_interval.count()),
           {});
  }
  options_.topology.refresh_min = std::min(topology.refresh_min, topology.refresh_interval);
  const auto is_weighted = [](const backend::ServerGroup& shard) { return shard.weight != 1; };
  // Jump is the default in scripts, which may give weights without choosing a distribution.
  if (!reader_.is_script() &&
      options_.placement.distribution == placement::DistributionKind::Jump &&
      (std::ranges::any_of(topology.masters, is_weighted) ||
       std::ranges::any_of(topology.groups, is_weighted))) {
    refuse("distribution", "is jump, which has no weights, so each must be 1",
           "distribution: rendezvous has weights");
  }
}

void TopologyRules::check_reads() {
  const backend::ReadPolicy policy = options_.reads.policy;
  const backend::TopologyOptions& topology = options_.topology;
  const bool uses_zone =
      policy == backend::ReadPolicy::Zone || policy == backend::ReadPolicy::ZoneAny;
  const bool is_replicated = applies_to_topology(Scope::Replicated, topology.kind);
  const auto is_alone = [](const backend::ServerGroup& group) { return group.servers.size() == 1; };
  if (policy != backend::ReadPolicy::Primary && !is_replicated) {
    refuse("read", scope_refusal(Scope::Replicated, topology.kind),
           "each entry of 'servers' is a shard of its own");
  } else if (policy != backend::ReadPolicy::Primary && !topology.groups.empty() &&
             std::ranges::all_of(topology.groups, is_alone)) {
    refuse("read", "needs replicas, but each group has only one server",
           "list the replicas after the primary");
  } else if (uses_zone) {
    require("zone", "this read policy needs the zone of this process, such as zone: eu-1a");
  } else if (is_replicated && has("zone")) {
    reader_.note(Severity::Warning, place_of("zone"), "W18", "zone",
                 "'zone' has no effect without 'read: zone' or 'read: zone_any'");
  }
}

}  // namespace

void settle_topology(PoolDraft& pool, Reader& reader) {
  TopologyRules(pool, reader).settle();
}

std::string_view scope_refusal(Scope scope, TopologyKind kind) {
  const bool is_cluster = kind == TopologyKind::Cluster;
  const bool is_sentinel = kind == TopologyKind::Sentinel;
  const bool is_groups = kind == TopologyKind::Groups;
  switch (scope) {
    case Scope::Hashed:
      return is_cluster ? "has no use in a Redis Cluster, whose slot map places the keys" : "";
    case Scope::Replicated:
      return is_cluster || is_sentinel || is_groups
                 ? ""
                 : "needs a pool with replicas: 'protocol: redis_cluster', 'protocol: "
                   "redis_sentinel' or 'groups'";
    case Scope::Announcing:
      return is_cluster || is_sentinel
                 ? ""
                 : "needs 'protocol: redis_cluster' or 'protocol: redis_sentinel'";
    case Scope::Cluster:
      return is_cluster ? "" : "needs 'protocol: redis_cluster'";
    case Scope::Sentinel:
      return is_sentinel ? "" : "needs 'protocol: redis_sentinel'";
    case Scope::Groups:
      return is_groups ? "" : "is only for a pool with 'groups' and 'protocol: redis'";
    default:
      return {};
  }
}

bool applies_to_topology(Scope scope, TopologyKind kind) {
  return scope_refusal(scope, kind).empty();
}

base::Millis default_refresh_interval(TopologyKind kind) {
  return kind == TopologyKind::Cluster ? kClusterRefreshInterval
                                       : backend::TopologyOptions().refresh_interval;
}

}  // namespace kvferry::config
