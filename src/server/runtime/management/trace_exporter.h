// TraceExporter: posts the workers' spans to an OpenTelemetry collector.
//
// One request is in flight at a time. It is repeated only if the collector answers with
// Retry-After, and then after that wait. While the collector is slow or the exporter waits, the
// workers' queues overflow. After any other failure, spans are discarded unencoded for a moment.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "config/model.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/timer.h"
#include "proxy/observe/hub.h"
#include "proxy/observe/otlp_json.h"
#include "ring/discovery/http_client.h"
#include "server/runtime/control_context.h"

namespace kvferry::runtime {

struct ExportCounts {
  std::uint64_t exported = 0;  // Spans that the collector accepted.
  std::uint64_t rejected = 0;  // Spans that it reported as rejected in a successful response.
  std::uint64_t dropped = 0;   // Other spans that left their queue.
};

class TraceExporter {
 public:
  /// `options` must name a collector. The references must outlive the exporter.
  TraceExporter(const ControlContext& control, observe::Hub& hub,
                const config::TracingOptions& options, ExportCounts& counts);
  /// Abandons an unfinished batch, and counts its spans as dropped.
  ~TraceExporter();
  TraceExporter(const TraceExporter&) = delete;
  TraceExporter& operator=(const TraceExporter&) = delete;

 private:
  void on_timer();
  void export_batch();
  void send_batch();
  void discard_queued();
  void follow_wall_clock();
  base::Result<void> open_transport();
  void on_response(const base::Result<std::string>& outcome);
  void on_failure(const base::Error& error, std::optional<base::Seconds> retry_after);

  const ControlContext& control_;
  observe::Hub& hub_;
  ExportCounts& counts_;
  const config::HttpUrl collector_;
  observe::OtlpBatch batch_;
  std::string_view unfinished_body_;  // Empty once the spans of batch_ have been counted.
  unsigned tries_ = 0;                // How often batch_ has been sent.
  ring::Transport transport_;
  ring::HttpClient client_;
  net::Timer timer_;
  base::Nanos epoch_offset_{0};
  base::SteadyTime paused_until_{};
  std::size_t first_queue_ = 0;  // Rotates, so that a full batch does not starve the last workers.
  bool is_failing_ = false;
  base::LogThrottle rejection_throttle_;
};

}  // namespace kvferry::runtime
