// The first phase of a leader's batch: collects promises for a ballot, and brings the leader's
// replica to the highest version that the promising replicas have.
// This is the prepare phase of Paxos. The leader is the replica that orders a key's updates, and a
// promise commits a replica to vote for nothing below the ballot.
//
// Threads: Only the engine's thread uses this code.
#pragma once

#include <vector>

#include "core/base/callback.h"
#include "ring/engine/paxos/poll.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

class Puller;
struct NodeContext;

struct Prepared {
  /// The state of each key on this replica after the prepare, which is the state on which the
  /// client's commands will run. The vector is empty if the prepare has failed. A key's `digest`
  /// (the hash of its value) is set if its version alone does not determine the value.
  std::vector<KeyState> base{};
  /// Whether the keys need a new version to make the replicas equal. That holds if some replica has
  /// a key without a version, or has different content at the highest version.
  bool needs_version = false;
  /// Whether all followers must copy the keys from this replica, because their digests cannot show
  /// which of them have the right metadata.
  bool needs_copy = false;
  /// The highest ballot of another leader that a promising replica in this datacenter has seen.
  Stamp rival{};
  /// The prepare has failed because a connected replica did not report the hash of its value, which
  /// PrepareOptions::needs_all_contents requires.
  bool lacks_content = false;
  /// The replicas that have promised. The list is filled only if the request has asked for digests.
  std::vector<NodeId> promisers{};
};

struct PrepareOptions {
  Demand demand{};
  /// For each of the range's owners, how long to wait for it after a quorum has promised.
  std::vector<Poll::StragglerWait> straggler_wait;
  /// If replicas have different values for a key at the same version, the prepare chooses the most
  /// common value. With this option, the prepare fails instead if a connected replica has not
  /// answered, and its answer could change that choice.
  bool needs_all_contents = false;
};

/// Runs the prepare phase of Paxos. `range` must stay valid until `done` has run, which may be
/// before this returns.
void prepare(NodeContext& node, Puller& puller, const Range& range, PrepareOptions options,
             const Prepare& request, base::Callback<void(Prepared&&)> done);

}  // namespace kvferry::convergence
