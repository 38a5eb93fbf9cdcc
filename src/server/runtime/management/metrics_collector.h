// MetricsCollector: gathers the numbers of the whole server for /metrics, /stats.json and the
// ring's console.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <string>

#include "core/admin/metrics_model.h"
#include "core/base/clock.h"
#include "proxy/front/redis/slow_log.h"
#include "server/runtime/control_context.h"
#include "server/runtime/fleet/configuration_view.h"
#include "server/runtime/management/admin_endpoint.h"
#include "server/runtime/management/observation.h"
#include "server/runtime/pools/pool_set.h"
#include "server/runtime/reload/plan_publisher.h"
#include "server/runtime/ring_service.h"
#include "server/runtime/scripts/script_control.h"
#include "server/runtime/stores/durable_stores.h"
#include "server/runtime/stores/shared_store.h"
#include "server/runtime/worker/worker_set.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

/// The state of a server's life cycle.
struct ServerStatus {
  std::uint64_t reloads_ok = 0;
  std::uint64_t reloads_failed = 0;
  std::string last_reload_error;  // Empty if the last reload succeeded.
  bool is_draining = false;
};

class MetricsCollector {
 public:
  /// All of these must outlive the collector.
  struct Sources {
    const ControlContext& control;
    const ServerStatus& status;
    stats::StatsRegistry& registry;
    SharedStore& store;
    const DurableStores& durable;
    const WorkerSet& workers;
    const PoolSet& pools;
    const RingService& ring;
    const PlanPublisher& plans;
    const ConfigurationView& configuration;
    const Observation& observation;
    const AdminEndpoint& admin_port;
    const front::SlowLog& slow_log;
    const ScriptControl* scripts = nullptr;  // Null if the configuration has no scripts.
  };

  /// Uptime counts from this call.
  explicit MetricsCollector(const Sources& sources)
      : sources_(sources), started_(sources.control.loop->now()) {}

  /// The workers must be running.
  admin::MetricsModel collect() const;
  /// Returns the rows of every table, without values.
  static admin::MetricsModel describe();

 private:
  /// Adds the process with its listeners, backends, routes and embedded store.
  void add_process(admin::MetricsModel& model) const;
  void add_tls(admin::MetricsModel& model) const;
  void add_script_backends(admin::MetricsModel& model) const;

  Sources sources_;
  base::SteadyTime started_;
};

}  // namespace kvferry::runtime
