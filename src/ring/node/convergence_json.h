// The body of GET /convergence. The console writes it, and `kvferry ring` reads it.
// It is the node's report on convergence, which versions replicas and repairs missed writes.
//
// Later versions may add members to an object, so the reader ignores those that it does not know.
//
// Threads:   pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"
#include "ring/model/report.h"

namespace kvferry::ring {

inline constexpr std::string_view kConvergenceOffText =
    "convergence is off on this node; set 'convergence: on' in the file of every node, and restart "
    "the nodes one at a time";

std::string compose_report_json(const convergence::Report& report);
std::string compose_convergence_off_json();

/// Returns no report if the body states that convergence is off.
base::Result<std::optional<convergence::Report>> parse_report_json(std::string_view body);

}  // namespace kvferry::ring
