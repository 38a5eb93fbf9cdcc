// A flush: the coordinator asks the members whether their stores allow one, and only then empties
// the ring in one of the ways of flush_plan.h.
// The coordinator is the node that received the client's request.
//
// Threads: one.
// Lifetime: Each callback runs once, possibly before its function returns, or never if `node` is
//           destroyed first.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>

#include "ring/engine/state/messenger.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class Dispatcher;
class LogDirectory;
class LogTransport;
class ProtocolSwitch;
class Routes;
struct NodeContext;

struct FlushCollaborators {
  const LogDirectory& directory;
  const LogTransport& transport;
  const ProtocolSwitch& protocol;
  Dispatcher& dispatcher;
  Routes& routes;
};

void coordinate_flush(NodeContext& node, const FlushCollaborators& collaborators,
                      Operation operation, OperationHandler done);
void serve_flush(NodeContext& node, Routes& routes, NodeId sender, const Flush& request,
                 Respond<FlushReply> respond);

struct FlushCheck {
  std::string refusal{};  // The error of a store that allows no flush.
  bool have_all_answered = false;
  /// Those that belong to the ring. A server's other databases may have another application's keys.
  std::set<std::uint32_t> databases{0};
};

/// Asks `members` whether their stores allow a flush.
void check_flush(NodeContext& node, std::span<const NodeId> members, bool is_flushall,
                 base::Callback<void(FlushCheck&&)> done);

}  // namespace kvferry::convergence
