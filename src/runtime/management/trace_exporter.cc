#include "runtime/management/trace_exporter.h"

#include <array>
#include <climits>
#include <fmt/format.h>
#include <unistd.h>
#include <utility>
#include <variant>
#include <vector>

#include "base/log.h"
#include "net/resolver.h"
#include "net/tls_context.h"
#include "stats/version.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kExportInterval{100};
constexpr base::Millis kExportTimeout{5000};
constexpr base::Millis kExportPause{1000};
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
  counts_.dropped += client_.is_busy() ? batch_.span_count() : 0;
}

void TraceExporter::on_timer() {
  if (control_.loop->now() < paused_until_) {
    discard_queued();
  } else if (!client_.is_busy()) {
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
  if (batch_.span_count() == 0) {
    return;
  }
  if (const auto opened = open_transport(); !opened) {
    on_exported(opened.error());
    return;
  }
  const ring::SeedEndpoint endpoint{
      .host = collector_.host, .port = collector_.port, .has_tls = collector_.has_tls};
  client_.send(endpoint,
               ring::compose_request(endpoint, collector_.path,
                                     "Content-Type: application/json\r\n", batch_.finish()),
               [this](const base::Result<std::string>& outcome) { on_exported(outcome); });
}

/// The offset changes only when the wall clock is set. Keeping it otherwise means that the spans of
/// one trace fit together exactly, even if they travel in different batches.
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

void TraceExporter::on_exported(const base::Result<std::string>& outcome) {
  const bool was_failing = std::exchange(is_failing_, !outcome);
  if (is_failing_) {
    counts_.dropped += batch_.span_count();
    paused_until_ = control_.loop->now() + kExportPause;
    ++transport_.address_choice;
    if (!was_failing) {
      control_.log->write(base::LogLevel::Warning, "traces",
                          "dropping spans until the collector answers; otlp_traces_endpoint must "
                          "name its OTLP/HTTP port, usually 4318",
                          {{"error", outcome.error().text()}});
    }
    return;
  }
  if (was_failing) {
    control_.log->write(base::LogLevel::Notice, "traces", "the collector accepts spans again");
  }
  counts_.exported += batch_.span_count();
  if (batch_.span_count() == kBatchSpansMax) {
    export_batch();
  }
}

}  // namespace kvferry::runtime
