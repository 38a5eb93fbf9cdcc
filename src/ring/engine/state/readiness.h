// The one definition of when the next node of a ring may stop. /readyz applies it to this node
// after its start, and `kvferry ring status --wait` applies it to all members.
//
// A member has joined if it has caught up with its leaders, reaches every live member, and is
// reached by each. Both directions count, because a node sends log messages only over connections
// that it has opened itself. The next node may stop if all members are live and have joined.
//
// A member is live if some node reaches it. This node's own view is not enough, because its DNS
// cache may lack the member's name, or hold an old address.
//
// Threads: This is a pure function, which any thread may call.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "ring/model/report.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// What this node knows about one member of the ring.
struct MemberFacts {
  NodeId id{};
  std::string_view name{};
  bool is_local = true;    // The member is in this node's datacenter.
  bool is_partner = true;  // The member shares a range with this node.
  /// This node's first lookup of the member's name, or its first attempt to connect, is under way.
  bool is_untried = false;
  /// This node reaches the member. The following fields have a meaning only then.
  bool is_up = false;
  /// The member has connected to this process. Its `unreached` may still describe an earlier one.
  bool has_connected = false;
  std::vector<NodeId> unreached{};
  CatchUp catch_up = CatchUp::Done;
};

/// `own` describes this node, of which only `id`, `name` and `catch_up` are read. `others` lists
/// the other members that have not left the ring.
Readiness judge_readiness(const MemberFacts& own, std::span<const MemberFacts> others);

}  // namespace kvferry::convergence
