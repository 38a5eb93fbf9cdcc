// A flush: the coordinator asks every member whether its store allows one, and only then makes all
// of them enter a new epoch. No member can leave that epoch again.
// The coordinator is the node that received the client's request. A node that enters a new epoch
// empties its store.
//
// Threads: one.
// Lifetime: Each callback runs once, possibly before its function returns, or never if `node` is
//           destroyed first.
#pragma once

#include "ring/engine/state/messenger.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class Dispatcher;
class LogDirectory;
class ProtocolSwitch;
class Routes;
struct NodeContext;

/// Refuses unless every member is up. In a ring with several databases, FLUSHDB instead asks the
/// members that are up, and then deletes the keys (../keyspace/).
void coordinate_flush(NodeContext& node, const LogDirectory& directory,
                      const ProtocolSwitch& protocol, Dispatcher& dispatcher, Operation operation,
                      OperationHandler done);
void serve_flush(NodeContext& node, Routes& routes, NodeId sender, const Flush& request,
                 Respond<FlushReply> respond);

}  // namespace kvferry::convergence
