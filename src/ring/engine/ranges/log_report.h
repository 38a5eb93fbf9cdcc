// What the logs of a ring look like to operators and workers, by the members' last statuses.
//
// Threads: the one that runs `node`.
#pragma once

#include <string>
#include <vector>

#include "ring/model/report.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct Node;

std::vector<RangeReport> report_ranges(const Node& node);
bool has_all_leaders(const Node& node);
/// Whether the member, or this node, is copying one of its ranges from a leader.
bool is_copying(const Node& node, NodeId id);
/// Explains why the logs could not lose a further member or have not settled, or is empty.
std::string log_obstacle(const Node& node);

}  // namespace kvferry::convergence
