// The Prometheus metrics of a node with `convergence: on`. docs/metrics.md lists them.
//
// Threads:   pure functions.
#pragma once

#include "admin/metrics_model.h"
#include "convergence/model/report.h"

namespace kvferry::ring {

void add_convergence_metrics(const convergence::Report& report, admin::MetricsModel& model);

}  // namespace kvferry::ring
