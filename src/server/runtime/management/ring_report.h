// Describes the nodes of a ring in JSON, as this node sees them.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/base/json_writer.h"
#include "ring/model/report.h"
#include "ring/node/node_plan.h"
#include "server/runtime/ring_service.h"

namespace kvferry::runtime {

/// Writes the place and the state of node `index` of `plan` into the object that is open in `out`.
/// Only convergence tracks the health of peers, so without a `report` their state is "unknown".
void write_ring_node(base::JsonWriter& out, const ring::NodePlan& plan,
                     const std::optional<convergence::Report>& report, std::uint32_t index);

/// Returns the body of /ring.json. Its list of nodes is empty if the server is not in a ring.
std::string compose_ring_report(const RingService& service);

}  // namespace kvferry::runtime
