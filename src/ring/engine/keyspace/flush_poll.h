// The FLUSH messages: how a node asks the members, and how each of them answers.
//
// Threads: one.
// Lifetime: Each `done` runs once, possibly before its function returns, or never if `node` is
//           destroyed first.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

class Routes;
struct NodeContext;

using FlushReplies = std::map<NodeId, FlushReply>;

/// Sends `request` to `members`, and collects the replies. After an election timeout, it stops
/// waiting for the slow members as soon as the replies of the others `suffice`.
void poll_members(NodeContext& node, std::span<const NodeId> members, const Flush& request,
                  std::function<bool(const FlushReplies&)> suffice,
                  base::Callback<void(const FlushReplies&)> done);

/// What the members have replied to the zero epoch.
struct FlushCheck {
  FlushCheck() = default;
  FlushCheck(const FlushReplies& replies, bool is_flushall);

  std::string refusal;             // The error of a store that forbids the flush.
  std::string failure;             // The error of a store that takes no writes.
  std::vector<NodeId> consenting;  // The members with neither error.
  std::vector<NodeId> indexed;     // Those of them that have read their records.
  /// Those that belong to the ring. A server's other databases may have another application's keys.
  std::set<std::uint32_t> databases{0};
};

void serve_flush(NodeContext& node, Routes& routes, NodeId sender, const Flush& request,
                 Respond<FlushReply> respond);

}  // namespace kvferry::convergence
