// Describes the ring's ranges and stores, so that a backup or a restore can be planned.
//
// Threads: one.
#pragma once

#include "core/base/callback.h"
#include "ring/model/backup.h"

namespace kvferry::convergence {

class LogDirectory;
class ProtocolSwitch;
struct NodeContext;

/// Returns the part of a MemberProfile that concerns the store.
MemberProfile profile_store(const NodeContext& node);
/// Fills in all but the protocol and the libraries. `done` may run before this returns.
void profile_ring(NodeContext& node, const LogDirectory& directory, const ProtocolSwitch& protocol,
                  base::Callback<void(RingProfile&&)> done);

}  // namespace kvferry::convergence
