#include "server/runtime/listeners/descriptor_plan.h"

#include <algorithm>
#include <string>

#include "config/pools/diversion_rules.h"
#include "store/durable/engine/engine.h"

namespace kvferry::runtime {
namespace {

/// Clients keep at least one in this many of the available descriptors.
constexpr std::size_t kClientShareDivisor = 4;

/// The plan is made before any topology is known, so it assumes these sizes.
constexpr std::size_t kDiscoveredServersAssumed = 16;  // In a cluster, or behind DNS names.
constexpr std::size_t kServersPerMasterAssumed = 3;

std::size_t expected_servers(const backend::PoolOptions& pool) {
  const backend::TopologyOptions& topology = pool.topology;
  if (topology.kind == backend::TopologyKind::Cluster ||
      topology.kind == backend::TopologyKind::Dns) {
    return std::max(pool.servers.size(), kDiscoveredServersAssumed);
  }
  std::size_t servers = pool.servers.size() + topology.masters.size() * kServersPerMasterAssumed;
  for (const backend::ServerGroup& group : topology.groups) {
    servers += group.servers.size();
  }
  return servers;
}

std::size_t needed_descriptors(const Configuration& configuration, std::size_t workers) {
  std::size_t per_worker = 0;
  std::size_t health_checks = 0;
  std::size_t files = 0;
  for (const config::PoolConfig& pool : configuration.model.pools) {
    files += pool.durable.is_on() ? durable::kOpenFilesMax : 0;
    const std::size_t servers = expected_servers(pool.options);
    const bool diverts = config::diversion_of(configuration.model, pool).is_on();
    // A server has one log and its replay, and with diversion two logs of leftovers.
    files += diverts || pool.options.delete_log.is_on() ? (diverts ? 4 : 2) * servers : 0;
    per_worker += pool.listeners.size() + servers * pool.options.server_connections;
    const bool has_replicas =
        pool.has_topology() && pool.options.topology.kind != backend::TopologyKind::Dns;
    health_checks +=
        pool.options.check_interval.count() != 0 || has_replicas || diverts ? servers : 0;
    if (has_replicas) {
      // A source asks the servers for their roles, and subscribes to each Sentinel.
      health_checks += servers + 2 * pool.options.topology.sentinels.size();
    }
  }
  for (const config::RouteConfig& route : configuration.model.process.routes) {
    per_worker += route.listeners.size();
  }
  if (const auto& node = configuration.node) {
    // Each peer opens about as many connections to this node as this node opens to it.
    per_worker += 2 * node->seeds.size() *
                  std::max(node->local_peer_connections, node->remote_peer_connections);
  }
  return per_worker * workers + health_checks + files;
}

}  // namespace

DescriptorPlan plan_descriptors(const Configuration& configuration, std::size_t workers,
                                std::size_t available) {
  DescriptorPlan plan;
  plan.needed = needed_descriptors(configuration, workers);
  plan.reserved = std::min(plan.needed, available - available / kClientShareDivisor);
  plan.clients_max = available - plan.reserved;
  if (const auto& wanted = configuration.model.process.clients_max) {
    plan.clients_max = std::min<std::size_t>(plan.clients_max, *wanted);
  }
  plan.clients_max = std::max<std::size_t>(plan.clients_max, 1);
  return plan;
}

void warn_of_shortage(const DescriptorPlan& plan, base::Log& log) {
  if (plan.reserved < plan.needed) {
    log.write(
        base::LogLevel::Warning, "app",
        "the limit on open files is too low for all backend connections; raise it with "
        "LimitNOFILE= or ulimit -n, or lower workers or server_connections",
        {{"needed", std::to_string(plan.needed)}, {"reserved", std::to_string(plan.reserved)}});
  }
}

}  // namespace kvferry::runtime
