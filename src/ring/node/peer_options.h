// Derives from a NodePlan how this node connects to the others, for plain and versioned requests.
// Versioned requests are those of the convergence engine, which versions and repairs replicas.
//
// Threads: pure functions.
#pragma once

#include <cstdint>

#include "ring/node/node_plan.h"
#include "ring/peer/peer_link.h"
#include "ring/peer/peer_node.h"
#include "ring/service/engine_runner.h"

namespace kvferry::ring {

/// Returns the configured timeouts of requests to a peer, or else Dynomite's defaults.
PeerTimes peer_times_of(const NodeConfig& config, bool is_same_dc);
/// `member` is an index of NodePlan::places.
/// The result describes one connection to that node.
PeerLinkOptions link_options_of(const NodePlan& plan, const RingNode& other,
                                const PeerPlace& place);

/// Returns the engine's options and timeouts.
convergence::Settings engine_settings_of(const NodeConfig& config);
/// Returns the ring and the other nodes in the form that the engine needs.
convergence::EnginePlan engine_plan_of(const NodePlan& plan);

}  // namespace kvferry::ring
