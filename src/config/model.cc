#include "config/model.h"

#include <algorithm>
#include <fmt/format.h>
#include <tuple>

#include "config/choices.h"

namespace kvferry::config {
namespace {

backend::PoolOptions without_positions(backend::PoolOptions options) {
  for (placement::ServerOptions& server : options.servers) {
    server.line = 0;
  }
  return options;
}

}  // namespace

std::optional<IoEngine> parse_io_engine(std::string_view word) noexcept {
  const auto* const found = std::find(kIoWords.begin(), kIoWords.end(), word);
  if (found == kIoWords.end()) {
    return std::nullopt;
  }
  return static_cast<IoEngine>(found - kIoWords.begin());
}

Endpoint Endpoint::as_bound() const {
  Endpoint bound = *this;
  if (host == "localhost") {
    bound.host = "127.0.0.1";
  }
  return bound;
}

std::string Endpoint::to_string() const {
  if (is_unix()) {
    return path;
  }
  const bool is_v6 = host.find(':') != std::string::npos;
  return is_v6 ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

bool operator==(const ListenerOptions& left, const ListenerOptions& right) {
  const auto members = [](const ListenerOptions& one) {
    return std::tie(one.endpoint, one.backlog, one.max_clients, one.is_admin, one.protocol,
                    one.reuse_port, one.tag, one.tls, one.store_protocol, one.allow, one.deny,
                    one.reports_role, one.is_cluster_port);
  };
  return members(left) == members(right);
}

std::string_view PoolConfig::protocol_word() const noexcept {
  switch (options.topology.kind) {
    case backend::TopologyKind::Cluster:
      return "redis_cluster";
    case backend::TopologyKind::Sentinel:
      return "redis_sentinel";
    default:
      return kProtocolWords[static_cast<std::size_t>(protocol)];
  }
}

bool operator==(const PoolConfig& left, const PoolConfig& right) {
  const auto members = [](const PoolConfig& one) {
    return std::tie(one.name, one.protocol, one.listeners, one.client_idle_timeout,
                    one.client_max_age, one.redis_auth, one.redis_clients, one.client_output_limits,
                    one.is_cluster, one.cluster_announce, one.transactions, one.sentinel_auth,
                    one.server_auth, one.credentials, one.durable);
  };
  return members(left) == members(right) &&
         without_positions(left.options) == without_positions(right.options);
}

bool operator==(const RouteConfig& left, const RouteConfig& right) {
  const auto members = [](const RouteConfig& one) {
    return std::tie(one.name, one.listeners, one.is_redis, one.client_idle_timeout,
                    one.client_max_age, one.redis_auth, one.spec, one.mcrouter);
  };
  return members(left) == members(right);
}

bool operator==(const ProcessOptions& left, const ProcessOptions& right) {
  const auto members = [](const ProcessOptions& one) {
    return std::tie(one.shutdown_delay, one.run_as, one.workers, one.io, one.batching,
                    one.memory_limit_bytes, one.item_bytes_max, one.log.file, one.log.level,
                    one.log.format, one.admin, one.store, one.slowlog_us, one.monitor_rate,
                    one.exposes_keys, one.hot_keys, one.tracing, one.drain_timeout, one.watch,
                    one.reload_on_hup, one.routes, one.lua, one.users, one.acl_file,
                    one.clients_max, one.allows_shutdown, one.memcached, one.takeover_socket,
                    one.takeover_timeout);
  };
  return members(left) == members(right);
}

const PoolConfig* Model::find_pool(std::string_view name) const noexcept {
  for (const PoolConfig& pool : pools) {
    if (pool.name == name) {
      return &pool;
    }
  }
  return nullptr;
}

}  // namespace kvferry::config
