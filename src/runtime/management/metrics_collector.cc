#include "runtime/management/metrics_collector.h"

#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "runtime/management/topology_report.h"
#include "runtime/stores/durable_reports.h"
#include "stats/metrics.h"
#include "stats/version.h"

namespace kvferry::runtime {

admin::MetricsModel MetricsCollector::collect() const {
  admin::MetricsModel model = stats::collect_metrics(sources_.registry, sources_.store.items());
  add_process(model);
  for (const auto& [name, count] : sources_.registry.route_counts()) {
    model.routes.push_back({name, count});
  }
  model.near_caches = sources_.store.near_cache_counts();
  model.durable = durable_metrics(sources_.durable);
  add_tls(model);
  add_pools(model);
  model.topologies = measure_topologies(sources_.pools, sources_.control.loop->now());
  add_script_backends(model);
  sources_.ring.add_metrics_to(model);
  sources_.observation.add_metrics_to(model.observation);
  return model;
}

void MetricsCollector::add_process(admin::MetricsModel& model) const {
  const ControlContext& control = sources_.control;
  auto& process = model.process;
  process.version = stats::kVersion;
  process.io_engine = sources_.workers.engine_name();
  process.uptime = std::chrono::duration_cast<base::Seconds>(control.loop->now() - started_);
  process.workers = static_cast<std::uint32_t>(sources_.workers.count());
  process.is_draining = sources_.status.is_draining;
  process.usage = base::read_process_usage();
  process.memory_used_bytes = control.budget->used_bytes();
  process.memory_limit_bytes = control.budget->limit_bytes();
  process.config_version = sources_.plans.version();
  process.reloads_ok = sources_.status.reloads_ok;
  process.reloads_failed = sources_.status.reloads_failed;
  process.last_reload_error = sources_.status.last_reload_error;
  process.slow_requests = sources_.slow_log.total();
  process.log_lines_lost = control.log->lost_lines();
}

/// Adds nothing if no listener and no pool uses TLS.
void MetricsCollector::add_tls(admin::MetricsModel& model) const {
  std::set<net::TlsContextPtr> contexts;
  for (const ListenerPlan& listener : sources_.plans.listeners()) {
    contexts.insert(listener.service.tls);
  }
  for (const auto& [name, keeper] : sources_.pools.configured()) {
    contexts.insert(keeper->snapshot()->tls);
  }
  contexts.erase(nullptr);
  for (const net::TlsContextPtr& context : contexts) {
    if (!context->options().cert.empty()) {
      model.certificates.push_back(
          {context->label(),
           static_cast<std::uint64_t>(std::chrono::system_clock::to_time_t(context->not_after()))});
    }
  }
  for (const net::TlsRole role : {net::TlsRole::Server, net::TlsRole::Client}) {
    const TlsWatch::Figures figures = sources_.control.tls->figures(role);
    admin::TlsMetrics tls{.peer = role == net::TlsRole::Server ? "client" : "backend",
                          .handshakes = figures.handshakes,
                          .resumed = figures.resumed};
    for (std::size_t i = 0; i < net::kTlsFailureKinds; ++i) {
      tls.failures.push_back(
          {std::string(net::tls_failure_name(static_cast<net::TlsFailureKind>(i))),
           figures.failures[i]});
    }
    if (!contexts.empty()) {
      model.tls.push_back(std::move(tls));
    }
  }
}

void MetricsCollector::add_pools(admin::MetricsModel& model) const {
  const PoolSet::Keepers& keepers = sources_.pools.configured();
  for (admin::BackendMetrics& backend : model.backends) {
    if (const auto keeper = keepers.find(backend.pool); keeper != keepers.end()) {
      backend.ejections = keeper->second->ejections(backend.label);
      backend.ejected_at_us = static_cast<std::uint64_t>(
          keeper->second->ejected_at(backend.label).time_since_epoch() / base::Micros(1));
    }
  }
  for (const auto& [name, keeper] : keepers) {
    const std::shared_ptr<pool::RedisShared>& redis = keeper->snapshot()->redis;
    if (redis == nullptr) {
      continue;
    }
    admin::RedisPoolMetrics pool{.pool = name, .script_bytes = redis->scripts.bytes()};
    for (std::size_t i = 0; i < pool::kRedisEventNames.size(); ++i) {
      pool.events.push_back({std::string(pool::kRedisEventNames.at(i)),
                             redis->counts.get(static_cast<pool::RedisEvent>(i))});
    }
    pool.tracked_keys = redis->tracking.keys;
    pool.invalidations = {{"changed", redis->tracking.changed},
                          {"evicted", redis->tracking.evicted},
                          {"reset", redis->tracking.reset}};
    model.redis_pools.push_back(std::move(pool));
  }
}

void MetricsCollector::add_script_backends(admin::MetricsModel& model) const {
  if (sources_.scripts == nullptr) {
    return;
  }
  std::map<std::string, admin::ScriptBackendMetrics> by_label;
  for (const auto& figures : sources_.scripts->shared().figures) {
    for (const auto& stats : figures->backends->labels()) {
      admin::ScriptBackendMetrics& sum = by_label[stats->label];
      sum.hits += stats->lookups.hits.get();
      sum.misses += stats->lookups.misses.get();
    }
  }
  for (const auto& [label, sum] : by_label) {
    if (sum.hits + sum.misses != 0) {
      model.script_backends.push_back({.label = label, .hits = sum.hits, .misses = sum.misses});
    }
  }
}

}  // namespace kvferry::runtime
