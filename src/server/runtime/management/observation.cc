#include "server/runtime/management/observation.h"

#include <fmt/format.h>
#include <string>
#include <utility>

#include "core/base/log.h"
#include "server/runtime/management/trace_exporter.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kKeyMaintenanceInterval{1000};
/// Further keys that turn hot in the same second are only counted.
constexpr std::size_t kHotKeyLinesMax = 10;

/// No metric names a key, because each new label value would start a new time series.
struct TopKeys {
  double requests_per_second = 0;
  std::uint64_t bytes = 0;
};

constexpr auto kTopKeyMetrics = admin::metric_table<TopKeys>(
    {.section = "Hot keys and traces", .labels = "pool"},
    {{admin::field<&TopKeys::requests_per_second>, "", "kvferry_hottest_key_requests_per_second",
      "Estimated request rate of the hottest key"},
     {admin::field<&TopKeys::bytes>, "", "kvferry_biggest_key_bytes",
      "Largest single-key request or reply in ten minutes; 0 below 1 KiB"}});

constexpr auto kHotKeyMetrics = admin::metric_table<std::uint64_t>(
    {.section = "Hot keys and traces"},
    {{[](std::uint64_t found) { return found; }, "", "kvferry_hot_keys_found_total",
      "Times a key reached `hot_threshold`"}});

struct SpanTotals {
  std::uint64_t exported = 0;
  std::uint64_t lost_in_queue = 0;
  std::uint64_t lost_in_export = 0;
  std::uint64_t rejected = 0;
};

constexpr auto kSpanMetrics = admin::metric_table<SpanTotals>(
    {.section = "Hot keys and traces"},
    {{admin::field<&SpanTotals::exported>, "", "kvferry_trace_spans_exported_total",
      "Spans accepted by the collector"},
     {admin::field<&SpanTotals::lost_in_queue>, "", "kvferry_trace_spans_dropped_total",
      "Spans lost to a full `queue` or a failed `export`, or `rejected` by the collector",
      "reason=queue"},
     {admin::field<&SpanTotals::lost_in_export>, "", "kvferry_trace_spans_dropped_total", "",
      "reason=export"},
     {admin::field<&SpanTotals::rejected>, "", "kvferry_trace_spans_dropped_total", "",
      "reason=rejected"}});

}  // namespace

Observation::Observation(const ControlContext& control)
    : control_(control),
      export_counts_(std::make_unique<ExportCounts>()),
      key_timer_(net::Timer::Callback::to<&Observation::maintain_keys>(this)) {}

Observation::~Observation() = default;

void Observation::configure(const config::ProcessOptions& process, bool has_c_peers) {
  const config::TracingOptions& tracing = process.tracing;
  control_.log->set_exposes_keys(process.exposes_keys);
  hub_.configure({.keys = {.sampling = process.hot_keys.sampling,
                           .hot_threshold = process.hot_keys.hot_threshold,
                           .exposes_keys = process.exposes_keys},
                  .traces = {.is_on = tracing.is_on(),
                             .sampling = tracing.sampling,
                             .propagates_to_peers = !has_c_peers}},
                 control_.loop->now());
  if (tracing != tracing_) {
    tracing_ = tracing;
    exporter_ = tracing.is_on()
                    ? std::make_unique<TraceExporter>(control_, hub_, tracing, *export_counts_)
                    : nullptr;
  }
  if (process.hot_keys.sampling == 0) {
    key_timer_.cancel();
  } else if (!key_timer_.is_armed()) {
    control_.loop->timers().arm(key_timer_, control_.loop->now() + kKeyMaintenanceInterval);
  }
}

void Observation::maintain_keys() {
  const base::SteadyTime now = control_.loop->now();
  hub_.keys().maintain(now);
  const std::vector<observe::HotKey> keys = hub_.keys().take_newly_hot(now);
  hot_keys_found_ += keys.size();
  for (std::size_t i = 0; i < keys.size() && i < kHotKeyLinesMax; ++i) {
    const observe::HotKey& key = keys[i];
    control_.log->write(base::LogLevel::Warning, "keys", "a key has reached hot_threshold",
                        {{"pool", key.pool},
                         {"key", key.name.value_or("(hidden)")},
                         {"key_hash", observe::hash_text(key.hash)},
                         {"requests_per_second", fmt::format("{:.0f}", key.requests_per_second)}});
  }
  control_.loop->timers().arm(key_timer_, now + kKeyMaintenanceInterval);
}

void Observation::add_metrics_to(admin::MetricsModel& model) const {
  if (hub_.keys().settings().sampling != 0) {
    for (const std::string& pool : hub_.keys().pools()) {
      const auto hot = hub_.keys().hot_keys(pool, 1, control_.loop->now());
      const auto big = hub_.keys().big_keys(pool, 1);
      model.add(
          kTopKeyMetrics,
          {hot.empty() ? 0.0 : hot[0].requests_per_second, big.empty() ? 0 : big[0].size.bytes},
          {pool});
    }
    model.add(kHotKeyMetrics, hot_keys_found_);
  }
  if (exporter_ != nullptr) {
    model.add(kSpanMetrics, {export_counts_->exported, hub_.dropped_spans(),
                             export_counts_->dropped, export_counts_->rejected});
  }
}

void Observation::describe_metrics(admin::MetricsModel& model) {
  model.describe(kTopKeyMetrics, kHotKeyMetrics, kSpanMetrics);
}

}  // namespace kvferry::runtime
