#include "server/runtime/management/metrics_collector.h"

#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "proxy/backend/deletes/delete_log.h"
#include "ring/node/ring_metrics.h"
#include "server/runtime/management/topology_report.h"
#include "server/stats/metrics.h"
#include "server/stats/version.h"
#include "store/durable/database.h"

namespace kvferry::runtime {
namespace {

using admin::field;
using admin::metric_table;
using admin::MetricParts;
using admin::MetricValue;

MetricValue redis_events(const pool::RedisShared& redis) {
  MetricParts parts(pool::kRedisEventNames.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    parts[i] = {std::string(pool::kRedisEventNames.at(i)),
                redis.counts.get(static_cast<pool::RedisEvent>(i))};
  }
  return parts;
}

MetricValue redis_invalidations(const pool::RedisShared& redis) {
  return MetricParts{{"changed", redis.tracking.changed.load()},
                     {"evicted", redis.tracking.evicted.load()},
                     {"reset", redis.tracking.reset.load()}};
}

constexpr auto kRedisPoolMetrics = metric_table<pool::RedisShared>(
    {.section = "Redis", .labels = "pool"},
    {
        {redis_events, "", "kvferry_redis_events_total",
         "Redirects, retries, script loads and similar events", "event"},
        {[](const pool::RedisShared& redis) { return redis.scripts.bytes(); }, "",
         "kvferry_redis_script_bytes", "Usage of `script_cache_bytes`"},
        {[](const pool::RedisShared& redis) { return redis.tracking.keys.load(); }, "",
         "kvferry_redis_tracked_keys", "Keys tracked for clients and near caches"},
        {redis_invalidations, "", "kvferry_redis_invalidations_total",
         "Invalidations per recipient: `changed`, `evicted` (`tracking_table_keys`) or `reset` "
         "(all keys, after a flush, a lost connection or a placement change)",
         "cause"},
    });

template <local::StoreCount Count>
MetricValue durable_commands(const durable::DurableStats& figures) {
  return figures.commands.at(static_cast<std::size_t>(Count));
}

constexpr auto kDurableMetrics = metric_table<durable::DurableStats>(
    {.section = "Durable stores", .key = "durable_stores", .labels = "pool"},
    {
        {field<&durable::DurableStats::is_writable>, "writable", "kvferry_durable_writable",
         "0 while writes are refused"},
        {field<&durable::DurableStats::is_full>, "full", "kvferry_durable_full",
         "1 while the volume has no room for new data"},
        {field<&durable::DurableStats::is_damaged>, "damaged", "kvferry_durable_damaged",
         "1 if damaged data has been found"},
        {field<&durable::DurableStats::items>, "items", "kvferry_durable_items",
         "Items in the store"},
        {field<&durable::DurableStats::item_bytes>, "item_bytes", "kvferry_durable_item_bytes",
         "Size of the items' keys and values"},
        {field<&durable::DurableStats::disk_bytes>, "disk_bytes", "kvferry_durable_disk_bytes",
         "Size of the files, without backups"},
        {field<&durable::DurableStats::room_bytes>, "room_bytes", "kvferry_durable_room_bytes",
         "Size by which the files may still grow"},
        {durable_commands<local::StoreCount::GetHits>, "hits", "kvferry_durable_lookups_total",
         "Each `hit` and `miss` of a read that returns a value", "result=hit"},
        {durable_commands<local::StoreCount::GetMisses>, "misses", "kvferry_durable_lookups_total",
         "", "result=miss"},
        {field<&durable::DurableStats::commits>, "commits", "kvferry_durable_commits_total",
         "Committed groups of writes"},
        {field<&durable::DurableStats::committed_bytes>, "committed_bytes",
         "kvferry_durable_committed_bytes_total", "Size of the committed writes"},
        {field<&durable::DurableStats::fsyncs>, "fsyncs", "kvferry_durable_fsyncs_total",
         "Commits with fsync"},
        {[](const durable::DurableStats& f) { return static_cast<double>(f.fsync_micros) / 1e6; },
         "fsync_seconds", "kvferry_durable_fsync_seconds_total", "Time of the commits with fsync"},
        {field<&durable::DurableStats::expired_items>, "expired_items",
         "kvferry_durable_expired_items_total", "Expired items removed"},
        {field<&durable::DurableStats::write_errors>, "write_errors",
         "kvferry_durable_write_errors_total", "Failed commits and failed attempts to resume"},
        {field<&durable::DurableStats::read_errors>, "read_errors",
         "kvferry_durable_read_errors_total", "Reads of damaged or unreadable data"},
        {field<&durable::DurableStats::refused_jobs>, "refused_requests",
         "kvferry_durable_refused_requests_total", "Requests that failed in the store"},
    });

struct TlsPeers {
  std::string peer;
  TlsWatch::Stats figures;
};

MetricValue tls_failures(const TlsPeers& tls) {
  MetricParts parts(net::kTlsFailureKinds);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    parts[i] = {std::string(net::tls_failure_name(static_cast<net::TlsFailureKind>(i))),
                tls.figures.failures[i]};
  }
  return parts;
}

constexpr auto kTlsMetrics = metric_table<TlsPeers>(
    {.section = "TLS", .key = "tls", .labels = "peer"},
    {
        {field<&TlsPeers::peer>, "peer"},
        {field<&TlsPeers::figures, &TlsWatch::Stats::handshakes>, "handshakes",
         "kvferry_tls_handshakes_total", "Handshakes with a `client` or `backend`"},
        {field<&TlsPeers::figures, &TlsWatch::Stats::resumed>, "resumed",
         "kvferry_tls_resumptions_total", "Resumed sessions"},
        {tls_failures, "failures", "kvferry_tls_failures_total", "Failed connections", "kind"},
    });

MetricValue certificate_expiries(const std::vector<TlsWatch::Certificate>& certificates) {
  MetricParts parts;
  for (const auto& [place, validity] : certificates) {
    const std::time_t expiry = std::chrono::system_clock::to_time_t(validity.not_after);
    parts.push_back({place, static_cast<std::uint64_t>(expiry)});
  }
  return parts;
}

constexpr auto kCertificateMetrics = metric_table<std::vector<TlsWatch::Certificate>>(
    {.section = "TLS", .key = "certificates"},
    {{certificate_expiries, admin::kEachPart, "kvferry_tls_certificate_expires_seconds",
      "Expiry of each certificate file and CA file in use, as Unix time", "at"}});

}  // namespace

admin::MetricsModel MetricsCollector::collect() const {
  admin::MetricsModel model;
  add_process(model);
  add_script_backends(model);
  sources_.configuration.add_metrics_to(model);
  add_topology_metrics(sources_.pools, sources_.control.loop->now(), model);
  for (const auto& [name, keeper] : sources_.pools.configured()) {
    if (const std::shared_ptr<pool::RedisShared>& redis = keeper->snapshot()->redis) {
      model.add(kRedisPoolMetrics, *redis, {name});
    }
  }
  for (const auto& [name, database] : sources_.durable.by_pool()) {
    model.add(kDurableMetrics, database->figures(), {name});
  }
  add_tls(model);
  sources_.ring.add_metrics_to(model);
  sources_.observation.add_metrics_to(model);
  return model;
}

admin::MetricsModel MetricsCollector::describe() {
  admin::MetricsModel model;
  stats::describe_metrics(model);
  ConfigurationView::describe_metrics(model);
  describe_topology_metrics(model);
  model.describe(kRedisPoolMetrics, kDurableMetrics, kTlsMetrics, kCertificateMetrics);
  ring::describe_metrics(model);
  Observation::describe_metrics(model);
  return model;
}

void MetricsCollector::add_process(admin::MetricsModel& model) const {
  const ControlContext& control = sources_.control;
  const stats::ProcessState process{
      .version = std::string(stats::kVersion),
      .io_engine = std::string(sources_.workers.engine_name()),
      .uptime_seconds =
          static_cast<std::uint64_t>((control.loop->now() - started_) / base::Seconds(1)),
      .workers = sources_.workers.count(),
      .is_draining = sources_.status.is_draining,
      .usage = base::read_process_usage_with_descriptors(),
      .memory_used_bytes = control.budget->used_bytes(),
      .memory_limit_bytes = control.budget->limit_bytes(),
      .config_version = sources_.plans.version(),
      .config_digest = sources_.configuration.digest(),
      .reloads_ok = sources_.status.reloads_ok,
      .reloads_failed = sources_.status.reloads_failed,
      .last_reload_error = sources_.status.last_reload_error,
      .slow_requests = sources_.slow_log.total(),
      .log_lines_lost = control.log->lost_lines(),
      .admin_connections_rejected =
          sources_.admin_port.rejected() + sources_.ring.console_rejections()};
  const auto ejections_of = [this](const stats::StatsRegistry::BackendEntry& backend) {
    const PoolKeeper* const keeper = sources_.pools.keeper_of(backend.pool);
    if (keeper == nullptr) {
      return stats::Ejections{};
    }
    const auto last = keeper->ejected_at(backend.label).time_since_epoch();
    const Outage outage = keeper->outage(backend.label).value_or(Outage{});
    const auto deletes = keeper->delete_log(backend.label);
    return stats::Ejections{
        .count = keeper->ejections(backend.label),
        .last_at_us = static_cast<std::uint64_t>(last / base::Micros(1)),
        .down_since = static_cast<std::uint64_t>(base::WallTime::clock::to_time_t(outage.since)),
        .down_reason = outage.reason,
        .is_checked = keeper->is_watched(backend.label),
        .deletes = deletes == nullptr ? std::nullopt : std::optional(deletes->figures())};
  };
  stats::add_metrics({.process = process,
                      .registry = sources_.registry,
                      .store = sources_.store.items(),
                      .near_caches = sources_.store.near_stores().figures(),
                      .ejections_of = ejections_of},
                     model);
}

/// Adds nothing if no part of the server uses TLS.
void MetricsCollector::add_tls(admin::MetricsModel& model) const {
  const TlsWatch& watch = *sources_.control.tls;
  if (!watch.is_in_use()) {
    return;
  }
  model.add(kTlsMetrics, {"client", watch.figures(net::TlsRole::Server)}, {"client"});
  model.add(kTlsMetrics, {"backend", watch.figures(net::TlsRole::Client)}, {"backend"});
  model.add(kCertificateMetrics, watch.certificates());
}

void MetricsCollector::add_script_backends(admin::MetricsModel& model) const {
  if (sources_.scripts == nullptr) {
    return;
  }
  std::map<std::string, stats::ScriptBackend> backends;
  for (const auto& figures : sources_.scripts->shared().figures) {
    for (const auto& stats : figures->backends->labels()) {
      stats::ScriptBackend& backend = backends[stats->label];
      backend.hits += stats->lookups.hits.get();
      backend.misses += stats->lookups.misses.get();
      backend.bad_links += stats->bad_links.get();
    }
  }
  for (const auto& [label, backend] : backends) {
    stats::add_script_backend_metrics(label, backend, model);
  }
}

}  // namespace kvferry::runtime
