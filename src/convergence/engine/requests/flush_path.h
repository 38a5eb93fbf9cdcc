// A flush: the coordinator asks every member whether its store allows one, and only then makes all
// of them enter a new epoch. No member can leave that epoch again.
//
// Threads: one.
#pragma once

#include "convergence/engine/messenger.h"
#include "convergence/engine/operation.h"

namespace kvferry::convergence {

/// Refuses unless every member is up.
void coordinate_flush(Node& node, bool is_flushall, OperationHandler done);
void serve_flush(Node& node, const Flush& request, Respond<FlushReply> respond);

}  // namespace kvferry::convergence
