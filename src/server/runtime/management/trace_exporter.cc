#include "server/runtime/management/trace_exporter.h"

#include <algorithm>
#include <array>
#include <climits>
#include <fmt/format.h>
#include <unistd.h>
#include <utility>
#include <variant>
#include <vector>

#include "core/net/resolver.h"
#include "core/net/tls_context.h"
#include "core/protocol/http/response_parser.h"
#include "server/stats/version.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kExportInterval{100};
constexpr base::Millis kExportTimeout{5000};
constexpr base::Millis kExportPause{1000};
/// A longer Retry-After is shortened to this, so that a wrong value cannot end tracing for good.
constexpr base::Seconds kRetryAfterMax{3600};
constexpr unsigned kExportTriesMax = 5;
/// A batch of this size has about 1 MB.
constexpr std::size_t kBatchSpansMax = 4096;
constexpr std::size_t kCollectorReplyBytesMax = std::size_t{64} * 1024;

/// Returns "host/pid", which tells the nodes of a ring apart in a trace.
std::string trace_instance_id() {
  std::array<char, HOST_NAME_MAX + 1> host{};
  const bool is_known = gethostname(host.data(), host.size() - 1) == 0;
  return fmt::format("{}/{}", is_known ? host.data() : "unknown", getpid());
}

}  // namespace

TraceExporter::TraceExporter(const ControlContext& control, observe::Hub& hub,
                             const config::TracingOptions& options, ExportCounts& counts)
    : control_(control),
      hub_(hub),
      counts_(counts),
      collector_(options.collector),
      batch_({.service_name = options.service_name,
              .service_version = std::string(stats::kVersion),
              .instance_id = trace_instance_id()}),
      transport_{
          .loop = *control.loop, .resolver = nullptr, .tls = nullptr, .timeout = kExportTimeout},
      client_(transport_, kCollectorReplyBytesMax),
      timer_(net::Timer::Callback::to<&TraceExporter::on_timer>(this)) {
  control_.loop->timers().arm(timer_, control_.loop->now() + kExportInterval);
}

TraceExporter::~TraceExporter() {
  counts_.dropped += unfinished_body_.empty() ? 0 : batch_.span_count();
}

void TraceExporter::on_timer() {
  const bool is_paused = control_.loop->now() < paused_until_;
  if (!unfinished_body_.empty()) {
    if (!is_paused && !client_.is_busy()) {
      send_batch();
    }
  } else if (is_paused) {
    discard_queued();
  } else {
    export_batch();
  }
  control_.loop->timers().arm(timer_, control_.loop->now() + kExportInterval);
}

void TraceExporter::discard_queued() {
  for (observe::SpanQueue* const queue : hub_.queues()) {
    counts_.dropped += queue->drain(observe::kQueuedSpansMax, [](const observe::Span&) {});
  }
}

void TraceExporter::export_batch() {
  follow_wall_clock();
  batch_.restart(epoch_offset_);
  const std::vector<observe::SpanQueue*> queues = hub_.queues();
  ++first_queue_;
  for (std::size_t i = 0; i < queues.size(); ++i) {
    queues[(first_queue_ + i) % queues.size()]->drain(
        kBatchSpansMax - batch_.span_count(),
        [this](const observe::Span& span) { batch_.add(span); });
  }
  if (batch_.span_count() != 0) {
    unfinished_body_ = batch_.finish();
    tries_ = 0;
    send_batch();
  }
}

void TraceExporter::send_batch() {
  ++tries_;
  if (const auto opened = open_transport(); !opened) {
    on_failure(opened.error(), std::nullopt);
    return;
  }
  const ring::SeedEndpoint endpoint{
      .host = collector_.host, .port = collector_.port, .has_tls = collector_.has_tls};
  client_.send(endpoint,
               ring::compose_request(endpoint, collector_.path,
                                     "Content-Type: application/json\r\n", unfinished_body_),
               [this](const base::Result<std::string>& outcome) { on_response(outcome); });
}

/// Updates the offset between the two clocks, but only if the wall clock was set. A constant offset
/// makes the spans of one trace fit together exactly, even if they travel in different batches.
void TraceExporter::follow_wall_clock() {
  const base::Nanos before = base::SteadyTime::clock::now().time_since_epoch();
  const base::Nanos wall = base::WallTime::clock::now().time_since_epoch();
  const base::Nanos after = base::SteadyTime::clock::now().time_since_epoch();
  constexpr base::Micros kTolerance{100};
  if (epoch_offset_ < wall - after - kTolerance || epoch_offset_ > wall - before + kTolerance) {
    epoch_offset_ = wall - after;
  }
}

/// This runs at the first export, so that trouble with tracing cannot fail a start or a reload.
base::Result<void> TraceExporter::open_transport() {
  if (transport_.resolver == nullptr) {
    auto resolver = net::Resolver::open(*control_.loop, {});
    if (!resolver) {
      return std::move(resolver).error();
    }
    transport_.resolver = std::move(resolver).value();
  }
  if (collector_.has_tls && transport_.tls == nullptr) {
    auto opened = net::TlsContext::open(
        {.role = net::TlsRole::Client, .verify = net::TlsVerify::Full}, "traces", nullptr);
    if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
      return base::Error(base::ErrorCode::InvalidInput, problem->text);
    }
    transport_.tls = std::get<net::TlsContextPtr>(std::move(opened));
  }
  return {};
}

void TraceExporter::on_response(const base::Result<std::string>& outcome) {
  if (!outcome) {
    on_failure(outcome.error(),
               http::parse_retry_after(client_.retry_after(), base::WallTime::clock::now()));
    return;
  }
  if (std::exchange(is_failing_, false)) {
    control_.log->write(base::LogLevel::Notice, "traces", "the collector accepts spans again");
  }
  const std::uint64_t rejected =
      std::min<std::uint64_t>(observe::count_rejected_spans(*outcome), batch_.span_count());
  counts_.rejected += rejected;
  counts_.exported += batch_.span_count() - rejected;
  unfinished_body_ = {};
  if (rejected != 0 && rejection_throttle_.allows(control_.loop->now())) {
    control_.log->write(base::LogLevel::Warning, "traces", "the collector rejected spans",
                        {{"response", *outcome}});
  }
  if (batch_.span_count() == kBatchSpansMax) {
    export_batch();
  }
}

void TraceExporter::on_failure(const base::Error& error, std::optional<base::Seconds> retry_after) {
  paused_until_ =
      control_.loop->now() + (retry_after ? std::min(*retry_after, kRetryAfterMax) : kExportPause);
  if (!retry_after || tries_ == kExportTriesMax) {
    counts_.dropped += batch_.span_count();
    unfinished_body_ = {};
    ++transport_.address_choice;
  }
  if (!std::exchange(is_failing_, true)) {
    control_.log->write(base::LogLevel::Warning, "traces",
                        retry_after
                            ? "the collector asks for a pause; lower traces_sampling if this recurs"
                            : "dropping spans until the collector answers; otlp_traces_endpoint "
                              "must name its OTLP/HTTP port, usually 4318",
                        {{"error", error.text()}});
  }
}

}  // namespace kvferry::runtime
