#include "config/pools/pool_writer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string_view>

#include "config/keys/key_table.h"
#include "config/pools/topology_rules.h"
#include "config/syntax/address_text.h"

namespace kvferry::config {
namespace {

/// The output groups keys by topic, while the table groups them by origin. A key that is missing
/// here is written last.
// clang-format off
constexpr std::string_view kPoolKeyOrder[] = {
    "dialect", "protocol", "listen", "reuseport", "client_idle_timeout", "client_max_age",
    // Placement.
    "hash", "hash_tag", "distribution", "ketama_naming", "hash_salt", "hash_routing_prefix",
    "ch3_weights",
    // Timeouts and retries.
    "timeout", "connect_timeout", "queue_timeout", "stall_timeout", "restart_wait", "idle_check",
    "slow_client_timeout", "body_timeout", "server_retry_timeout", "backoff_min", "backoff_max",
    "retries", "retry_reads", "retry_writes", "retry_budget",
    // Connections, health and limits.
    "server_connections", "preconnect", "tcpkeepalive", "tls", "on_down", "gutter", "gutter_ttl",
    "breaker", "connect_rate", "flush_delay_us", "server_failure_limit", "check_interval",
    "check_timeout", "rise", "fall", "on_return", "return_hold", "max_inflight", "bulk_lanes",
    "reply_buffer", "max_queue_bytes", "on_partial", "error_style",
    "delete_log", "delete_log_size", "delete_log_overflow",
    // Redis servers.
    "redis_auth", "server_auth", "redis_user", "server_credentials",
    "databases", "db_base", "same_slot", "error_detail",
    "broadcast_timeout", "max_merge_bytes", "max_pins", "max_blocked", "on_gap", "subscribe_on",
    "subscriber_connections", "auth_mode",
    "max_user_lanes", "slow_lane", "info_keyspace", "commands", "unknown_commands", "emulate",
    "max_args", "max_bulk", "max_request_bytes", "split_batch", "split_msetnx", "keyless_scripts",
    "script_cache_bytes", "sync_functions", "wait", "wait_max", "scan_strict",
    // Redis clients.
    "transactions", "txn_max_commands", "txn_max_bytes", "txn_timeout", "allow", "deny",
    "handshake_timeout", "resp3", "hello_reject", "present_as", "cluster_announce",
    "latency_monitors", "client_output_limit",
    // The durable store.
    "durable", "durable_fsync", "durable_memory",
    // Topology.
    "read", "zone", "zones", "max_lag", "read_your_writes", "refresh_interval", "refresh_min",
    "prefer", "rewrite", "allow_nodes", "tryagain_timeout", "clusterdown_wait", "role_source",
    "sentinel_user", "sentinel_auth", "sentinels", "masters", "groups",
    "servers"};
// clang-format on

bool has_only_address(const ListenerOptions& listener) {
  ListenerOptions plain;
  plain.endpoint = listener.endpoint;
  plain.reuse_port = listener.reuse_port;
  return listener == plain;
}

}  // namespace

YamlValue write_pool(const PoolConfig& pool, const Writer& writer) {
  std::vector<Key<PoolDraft>> keys = reorder(pool_keys(), kPoolKeyOrder);
  std::erase_if(keys, [&](const auto& key) {
    return !applies_to(key.info.scope, pool.protocol) ||
           !applies_to_topology(key.info.scope, pool.options.topology.kind);
  });
  return writer.block_mapping<PoolDraft>(keys, pool);
}

YamlValue write_listen(const std::vector<ListenerOptions>& listeners, const Writer& writer) {
  std::vector<YamlValue> items;
  items.reserve(listeners.size());
  for (const ListenerOptions& listener : listeners) {
    const bool is_short = writer.form() == YamlForm::Changes && has_only_address(listener);
    items.push_back(is_short ? writer.value(listener.endpoint)
                             : writer.flow_mapping(listener_keys(), listener));
  }
  return yaml_block_list(items);
}

YamlValue write_reuseport(const std::vector<ListenerOptions>& listeners, const Writer& writer) {
  return writer.value(!listeners.empty() && listeners.front().reuse_port);
}

YamlValue write_servers(const PoolConfig& pool, const Writer& /*writer*/) {
  std::vector<YamlValue> items;
  items.reserve(pool.options.servers.size());
  for (const placement::ServerOptions& server : pool.options.servers) {
    items.push_back(yaml_scalar(server_text(server, pool.options.placement.weights_given)));
  }
  return yaml_block_list(items);
}

YamlValue write_latency_monitors(const PoolConfig& pool, const Writer& /*writer*/) {
  YamlEntries monitors;
  for (const backend::LatencyMonitor& monitor : pool.options.redis.latency_monitors) {
    const std::string bounds = fmt::format("[{}]", fmt::join(monitor.bounds_us, ", "));
    monitors.emplace_back(monitor.name,
                          yaml_flow_mapping({{"commands", yaml_flow_list(monitor.commands)},
                                             {"buckets_us", yaml_plain(bounds)}}));
  }
  return monitors.empty() ? YamlValue() : yaml_flow_mapping(monitors);
}

}  // namespace kvferry::config
