// What operators are told about members whose files differ, or name the same store.
//
// Threads: one.
#pragma once

#include <string>
#include <vector>

#include "ring/model/report.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct NodeContext;

/// Whether the peer answers, but takes no part because a setting that must be equal differs.
bool has_other_settings(const NodeContext& node, NodeId id);
/// Whether that holds for a majority of the members.
bool has_outvoted_settings(const NodeContext& node);
/// Names the first such peer and its setting; empty if there is none.
Obstacle settings_obstacle(const NodeContext& node);
/// Appends a notice for each such peer, and for the differences that the ring tolerates.
void add_setting_notices(const NodeContext& node, std::vector<Notice>& notices);

}  // namespace kvferry::convergence
