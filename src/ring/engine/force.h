// `kvferry ring force`: what it would do on this node, and doing that.
//
// Threads: that of the engine.
#pragma once

#include "core/base/result.h"
#include "ring/model/report.h"

namespace kvferry::convergence {

struct Node;

ForceReport plan_force(const Node& node);
/// Carries out plan_force(), or returns its refusal.
base::Result<void> force(Node& node);

}  // namespace kvferry::convergence
