// Observation: the control thread's side of key tracking and tracing. It applies their settings,
// ages the samples, logs hot keys, owns the trace exporter and reports the metrics.
//
// Threads: control. The workers use hub().
#pragma once

#include <cstdint>
#include <memory>

#include "config/model.h"
#include "core/admin/metrics_model.h"
#include "core/net/timer.h"
#include "proxy/observe/hub.h"
#include "server/runtime/control_context.h"

namespace kvferry::runtime {

class TraceExporter;
struct ExportCounts;

class Observation {
 public:
  /// `control` must outlive this object, which must outlive the workers that use hub().
  explicit Observation(const ControlContext& control);
  ~Observation();
  Observation(const Observation&) = delete;
  Observation& operator=(const Observation&) = delete;

  /// Call this before the plan is published. `has_c_peers` is `gossip_compat: c` of a ring node.
  void configure(const config::ProcessOptions& process, bool has_c_peers);

  observe::Hub& hub() noexcept { return hub_; }
  /// Appends the metrics of the features that are on.
  void add_metrics_to(admin::MetricsModel& model) const;
  static void describe_metrics(admin::MetricsModel& model);

 private:
  void maintain_keys();

  const ControlContext& control_;
  observe::Hub hub_;
  config::TracingOptions tracing_;
  std::unique_ptr<ExportCounts> export_counts_;  // Never null. It spans reloads.
  std::unique_ptr<TraceExporter> exporter_;      // Null while tracing is off.
  std::uint64_t hot_keys_found_ = 0;
  net::Timer key_timer_;
};

}  // namespace kvferry::runtime
