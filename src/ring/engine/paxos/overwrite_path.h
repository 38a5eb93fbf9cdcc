// The coordinator's side of writes that do not depend on the old value.
// The coordinator is the node that received the request. A stamp is a logical timestamp, and a
// ballot is the stamp of a leader, the replica that orders the key's updates.
//
// An overwrite takes a stamp and goes straight to all replicas. If too few of them vote, a leader
// runs it again under a ballot.
//
// Threads: one.
#pragma once

#include "core/base/clock.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class HintSender;
class UpdateSender;
struct NodeContext;

/// At DC_ONE, a refused overwrite takes a higher stamp this often before it turns to the leader.
inline constexpr unsigned kRestampsMax = 3;
/// A key that a leader has written so recently is likely to be written by it again.
inline constexpr base::Millis kLedRecently{1'000};

/// `operation` must be an Overwrite with one key. `done` runs once, possibly before this returns,
/// or never if `node` is destroyed first.
void coordinate_overwrite(NodeContext& node, UpdateSender& update_sender, HintSender& hint_sender,
                          Operation operation, OperationHandler done);

}  // namespace kvferry::convergence
