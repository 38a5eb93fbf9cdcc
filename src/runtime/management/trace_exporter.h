// TraceExporter: posts the workers' spans to an OpenTelemetry collector.
//
// One request is in flight at a time, and none is repeated. While the collector is slow, the
// workers' queues overflow. After a failure, spans are discarded unencoded for a moment.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "config/model.h"
#include "net/timer.h"
#include "observe/hub.h"
#include "observe/otlp_json.h"
#include "ring/discovery/http_client.h"
#include "runtime/control_context.h"

namespace kvferry::runtime {

struct ExportCounts {
  std::uint64_t exported = 0;  // Spans of requests that the collector answered with 200.
  std::uint64_t dropped = 0;   // Spans that left their queue and were not exported.
};

class TraceExporter {
 public:
  /// `options` must name a collector. The references must outlive the exporter.
  TraceExporter(const ControlContext& control, observe::Hub& hub,
                const config::TracingOptions& options, ExportCounts& counts);
  /// Abandons a request in flight, and counts its spans as dropped.
  ~TraceExporter();
  TraceExporter(const TraceExporter&) = delete;
  TraceExporter& operator=(const TraceExporter&) = delete;

 private:
  void on_timer();
  void export_batch();
  void discard_queued();
  void follow_wall_clock();
  base::Result<void> open_transport();
  void on_exported(const base::Result<std::string>& outcome);

  const ControlContext& control_;
  observe::Hub& hub_;
  ExportCounts& counts_;
  const config::HttpUrl collector_;
  observe::OtlpBatch batch_;
  ring::Transport transport_;
  ring::HttpClient client_;
  net::Timer timer_;
  base::Nanos epoch_offset_{0};
  base::SteadyTime paused_until_{};
  std::size_t first_queue_ = 0;  // Rotates, so that a full batch does not starve the last workers.
  bool is_failing_ = false;
};

}  // namespace kvferry::runtime
