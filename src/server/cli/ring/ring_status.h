// What `kvferry ring status` prints about the report of a node.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "ring/model/report.h"

namespace kvferry::cli {

/// Whether every member serves or has left, each of the node's ranges has a leader and no replica
/// that is copying, and the node is neither blocked nor unable to repair some key. How far members
/// are behind is not judged, because that depends on `repair_interval`.
bool is_healthy(const convergence::Report& report);

/// Returns tables of the members and the ranges, followed by the running jobs and by what blocks
/// the node.
std::string status_text(const convergence::Report& report);
/// Says what `ring force` would keep and discard on the node; empty if it would do nothing.
std::string force_text(const convergence::Report& report);
/// Explains what a forced failover from the datacenter `previous` may lose, in whole lines.
std::string failover_loss_text(const std::string& previous, const convergence::Report& report);
/// Returns the lines that say what a change of members costs; empty if it costs nothing.
std::string change_warning_text(const convergence::OperatorCommand& command,
                                const convergence::Report& before);

/// For example "25 % (16384 of 65536 segments)".
std::string segments_text(const convergence::Progress& job);
/// For example "120 of about 500 keys".
std::string scrubbed_keys_text(const convergence::Progress& scrub);

}  // namespace kvferry::cli
