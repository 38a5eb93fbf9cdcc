#include "runtime/pools/protocol_hints.h"

namespace kvferry::runtime {

void ProtocolHints::on_error(const backend::PoolOptions& pool, const std::string& label,
                             std::string_view error, base::Log& log) {
  const backend::TopologyKind kind = pool.topology.kind;
  if (error.starts_with('-')) {
    error.remove_prefix(1);
  }
  if (error.starts_with("MOVED") || error.starts_with("ASK") || error.starts_with("CLUSTERDOWN")) {
    on_mode(pool, label, "cluster", log);
  } else if (!error.starts_with("READONLY")) {
    return;
  } else if (kind == backend::TopologyKind::Fixed || kind == backend::TopologyKind::Dns) {
    log_once(pool, label,
             "backend is a read-only replica; to follow failovers, set protocol: redis_sentinel, "
             "or groups with role_source: probe",
             log);
  } else if (kind == backend::TopologyKind::Groups &&
             pool.topology.role_source == backend::RoleSource::Config) {
    log_once(pool, label,
             "the first server of a group is a read-only replica; to follow failovers, set "
             "role_source: probe",
             log);
  }
}

void ProtocolHints::on_mode(const backend::PoolOptions& pool, const std::string& label,
                            std::string_view mode, base::Log& log) {
  if (mode == "cluster" && pool.topology.kind != backend::TopologyKind::Cluster) {
    log_once(pool, label, "backend is a Redis Cluster node; set protocol: redis_cluster", log);
  } else if (mode == "sentinel") {
    log_once(pool, label,
             "backend is a Sentinel; set protocol: redis_sentinel, with sentinels and masters in "
             "place of servers",
             log);
  }
}

void ProtocolHints::log_once(const backend::PoolOptions& pool, const std::string& label,
                             std::string_view hint, base::Log& log) {
  if (logged_.insert(hint).second) {
    log.write(base::LogLevel::Warning, "pool", hint, {{"pool", pool.name}, {"backend", label}});
  }
}

}  // namespace kvferry::runtime
