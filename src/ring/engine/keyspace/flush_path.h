// A flush: the coordinator asks the members whether their stores allow one, and only then empties
// the ring in one of the ways of flush_plan.h.
// The coordinator is the node that received the client's request.
//
// Threads: one.
// Lifetime: Each callback runs once, possibly before its function returns, or never if `node` is
//           destroyed first.
#pragma once

#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class Dispatcher;
class LogDirectory;
class LogTransport;
class ProtocolSwitch;
struct NodeContext;

struct FlushCollaborators {
  const LogDirectory& directory;
  const LogTransport& transport;
  const ProtocolSwitch& protocol;
  Dispatcher& dispatcher;
};

void coordinate_flush(NodeContext& node, const FlushCollaborators& collaborators,
                      Operation operation, OperationHandler done);

}  // namespace kvferry::convergence
