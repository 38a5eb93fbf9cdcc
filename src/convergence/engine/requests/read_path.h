// The coordinator's side of a read: asks the replicas, and returns the reply with the highest
// version among a quorum. At DC_ONE it returns that of the nearest replica that votes.
//
// Threads: one.
#pragma once

#include "convergence/engine/operation.h"

namespace kvferry::convergence {

struct Node;

void coordinate_read(Node& node, Operation operation, OperationHandler done);

}  // namespace kvferry::convergence
