// Collects the facts from which state/readiness.h decides whether the next node may stop. They all
// come from the members' ordinary status messages.
//
// Threads: Only the engine's thread, which runs `node`, may call this function.
#pragma once

#include "ring/model/report.h"

namespace kvferry::convergence {

struct Node;

Readiness readiness_of(const Node& node);

}  // namespace kvferry::convergence
