// What the logs of a ring look like to operators and workers, by the members' last statuses.
//
// Threads: the one that runs `parts`.
#pragma once

#include <string>
#include <vector>

#include "ring/model/report.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct RangeParts;

std::vector<RangeReport> report_ranges(const RangeParts& parts);
bool has_all_leaders(const RangeParts& parts);
/// Whether the member, or this node, is copying one of its ranges from a leader.
bool is_copying(const RangeParts& parts, NodeId id);
/// Explains why the logs could not lose a further member or have not settled, or is empty.
std::string log_obstacle(const RangeParts& parts);

}  // namespace kvferry::convergence
