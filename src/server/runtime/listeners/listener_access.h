// Derives the access rules of each listener that depend on the other listeners, and on the pools
// behind it.
//
// Threads: control.
#pragma once

#include <memory>
#include <vector>

#include "config/model.h"
#include "ring/gossip/node_config.h"
#include "server/runtime/reload/plan.h"

namespace kvferry::runtime {

/// Completes the options of `listeners`, which are all those of `model`. `node` is null without a
/// ring. `pools` holds the result of the previous call, and is replaced only if that has changed.
void describe_access(const config::Model& model, const ring::NodeConfig* node,
                     std::vector<ListenerPlan>& listeners,
                     std::shared_ptr<const front::GuardedPools>& pools);

}  // namespace kvferry::runtime
