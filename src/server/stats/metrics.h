// The metrics of the process, its listeners, backends, routes and embedded store.
//
// To add a counter of a listener or a backend, give it a member in front::ServiceStats or
// backend::BackendStats, and a row in metrics.cc.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "core/admin/metrics_model.h"
#include "core/base/clock.h"
#include "core/base/process_usage.h"
#include "proxy/backend/deletes/delete_stats.h"
#include "server/stats/stats_registry.h"
#include "store/cache/store.h"
#include "store/local/near_stores.h"

namespace kvferry::stats {

struct ProcessState {
  std::string version{};
  std::string io_engine{};  // "io_uring" or "epoll".
  std::uint64_t uptime_seconds = 0;
  std::uint64_t workers = 0;
  bool is_draining = false;
  base::ProcessUsage usage{};
  std::uint64_t memory_used_bytes = 0;
  std::uint64_t memory_limit_bytes = 0;
  std::uint64_t config_version = 0;
  std::string config_digest{};
  std::uint64_t reloads_ok = 0;
  std::uint64_t reloads_failed = 0;
  std::string last_reload_error{};  // Empty if the last reload succeeded.
  std::uint64_t slow_requests = 0;
  std::uint64_t log_lines_lost = 0;
  std::uint64_t admin_connections_rejected = 0;
};

/// The control thread tracks ejections and outages, so they are not among a backend's counters.
struct Ejections {
  std::uint64_t count = 0;
  std::uint64_t last_at_us = 0;  // Unix time, or 0.
  std::uint64_t down_since = 0;  // Unix time in seconds, or 0 while the backend is up.
  std::string down_reason{};
  bool is_checked = false;                        // The server gets regular health checks.
  std::optional<backend::DeleteStats> deletes{};  // Only with a `delete_log`.
};

struct MetricSources {
  const ProcessState& process;
  StatsRegistry& registry;
  store::Store& store;
  local::NearStores::Stats near_caches{};
  std::function<Ejections(const StatsRegistry::BackendEntry&)> ejections_of;
};

/// A memcached backend of the Lua scripts, summed over the workers.
struct ScriptBackend {
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t bad_links = 0;
};

/// Adds the current values to `model`. `sources.ejections_of` must be set, and is called only
/// before this returns.
void add_metrics(const MetricSources& sources, admin::MetricsModel& model);
/// Adds nothing for a healthy backend that has never been read from.
void add_script_backend_metrics(const std::string& label, const ScriptBackend& backend,
                                admin::MetricsModel& model);
/// Adds the descriptions of all these metrics to `model`, without values.
void describe_metrics(admin::MetricsModel& model);

/// Returns the totals of all near caches, or nothing if there are none.
admin::MetricParts near_cache_totals(const local::NearStores::Stats& figures);

}  // namespace kvferry::stats
