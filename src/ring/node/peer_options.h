// Derives from a NodePlan how this node connects to the others, for plain and versioned requests.
//
// Threads: pure functions.
#pragma once

#include <cstdint>

#include "convergence/service/engine_runner.h"
#include "ring/node/node_plan.h"
#include "ring/peer/peer_link.h"
#include "ring/peer/peer_node.h"

namespace kvferry::ring {

PeerTimes peer_times_of(const NodeConfig& config, bool is_same_dc);
/// `member` is an index of NodePlan::places.
PeerLinkOptions link_options_of(const NodePlan& plan, std::uint32_t member);

convergence::Settings engine_settings_of(const NodeConfig& config);
convergence::EnginePlan engine_plan_of(const NodePlan& plan);

}  // namespace kvferry::ring
