// What a node of a ring tells of itself: in Dynomite's JSON shapes, and for our metrics.
//
// Source:    the HTTP port of Netflix Dynomite. What kvferry does not count is 0.
// Threads:   any.
#pragma once

#include <string>

#include "admin/metrics_model.h"
#include "base/histogram.h"
#include "ring/node/node_plan.h"
#include "ring/node/ring_figures.h"

namespace kvferry::ring {

/// The histograms behind /info.
struct RingLatencies {
  base::HistogramSum clients{};
  base::HistogramSum store{};
  base::HistogramSum local_peers{};
  base::HistogramSum remote_peers{};
};
RingLatencies ring_latencies(const admin::MetricsModel& model);

/// Puts missed writes and the latencies of other nodes into `model`.
void add_ring_details(const RingDetails& details, admin::MetricsModel& model);

/// The body of /info. Latencies leave out what `cleared` had counted.
std::string compose_ring_info(const NodeConfig& config, const admin::MetricsModel& model,
                              const RingLatencies& cleared = {});
/// The body of /cluster_describe.
std::string describe_ring(const NodePlan& plan);

}  // namespace kvferry::ring
