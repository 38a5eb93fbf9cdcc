#include "runtime/management/observation.h"

#include <fmt/format.h>
#include <string>
#include <utility>

#include "base/log.h"
#include "runtime/management/trace_exporter.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kKeyMaintenanceInterval{1000};
/// Further keys that turn hot in the same second are only counted.
constexpr std::size_t kHotKeyLinesMax = 10;

}  // namespace

Observation::Observation(const ControlContext& control)
    : control_(control),
      export_counts_(std::make_unique<ExportCounts>()),
      key_timer_(net::Timer::Callback::to<&Observation::maintain_keys>(this)) {}

Observation::~Observation() = default;

void Observation::configure(const config::ProcessOptions& process, bool has_c_peers) {
  const config::TracingOptions& tracing = process.tracing;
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

void Observation::add_metrics_to(std::vector<admin::MetricFamily>& families) const {
  if (hub_.keys().settings().sampling != 0) {
    add_key_metrics_to(families);
  }
  if (exporter_ == nullptr) {
    return;
  }
  families.push_back({.name = "kvferry_trace_spans_exported_total",
                      .help = "Spans that the trace collector has accepted.",
                      .samples = {{.value = export_counts_->exported}}});
  families.push_back(
      {.name = "kvferry_trace_spans_dropped_total",
       .help = "Spans that were lost because a queue was full or an export failed.",
       .samples = {{.labels = {{"reason", "queue"}}, .value = hub_.dropped_spans()},
                   {.labels = {{"reason", "export"}}, .value = export_counts_->dropped}}});
}

/// No metric names a key, because each new label value would start a new time series.
void Observation::add_key_metrics_to(std::vector<admin::MetricFamily>& families) const {
  admin::MetricFamily hottest{.name = "kvferry_hottest_key_requests_per_second",
                              .help = "Estimated request rate of the hottest key of a pool."};
  admin::MetricFamily biggest{.name = "kvferry_biggest_key_bytes",
                              .help = "Largest recent request or reply of a single key of a pool."};
  for (const std::string& pool : hub_.keys().pools()) {
    const auto hot = hub_.keys().hot_keys(pool, 1, control_.loop->now());
    const auto big = hub_.keys().big_keys(pool, 1);
    hottest.samples.push_back(
        {.labels = {{"pool", pool}}, .value = hot.empty() ? 0.0 : hot[0].requests_per_second});
    biggest.samples.push_back(
        {.labels = {{"pool", pool}}, .value = big.empty() ? std::uint64_t{0} : big[0].size.bytes});
  }
  families.push_back(std::move(hottest));
  families.push_back(std::move(biggest));
  families.push_back({.name = "kvferry_hot_keys_found_total",
                      .help = "Times that a key has reached hot_threshold.",
                      .samples = {{.value = hot_keys_found_}}});
}

}  // namespace kvferry::runtime
