// PaxosFollower: what a replica does with the requests of coordinators and leaders.
// A coordinator is the node that received a client's request, and a leader orders a key's updates
// under a ballot, which is a logical timestamp. A key's bound is the timestamp below which the
// replica refuses to vote.
//
// Each function calls `respond` exactly once, possibly before it returns.
//
// Threads: one.
// Lifetime: Destroying the Node drops outstanding callbacks without calling them.
#pragma once

#include "ring/engine/state/messenger.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

class Acceptor;
class LocalReplica;
class Puller;
struct NodeContext;

/// A follower copies a key that expires this soon instead of running commands on it, because the
/// key could expire between its inspection and the commands.
inline constexpr base::Millis kExpiryMargin{100};

class PaxosFollower {
 public:
  PaxosFollower(NodeContext& node, LocalReplica& replica, Puller& puller, Acceptor& acceptor)
      : node_(node), replica_(replica), puller_(puller), acceptor_(acceptor) {}

  /// Applies an overwrite that is newer than the key, and votes if it is also above the bound.
  void serve(Put request, Respond<PutReply> respond);
  void serve(Read request, Respond<ReadReply> respond);
  /// Promises to vote for nothing below the ballot, and reports the keys' versions. The bound of a
  /// granted vote is the result of Acceptor::promise().
  void serve(Prepare request, Respond<PrepareReply> respond);
  /// Runs the leader's commands if the keys are in the leader's state, and pulls them otherwise.
  void serve(NodeId leader, Accept request, Respond<AcceptReply> respond);

 private:
  class PutOperation;
  class ReadOperation;
  class PrepareOperation;
  class AcceptOperation;

  NodeContext& node_;
  LocalReplica& replica_;
  Puller& puller_;
  Acceptor& acceptor_;
};

/// The non-zero hash by which a follower compares its reply with the leader's.
inline std::uint64_t reply_hash(std::string_view reply) noexcept {
  return hash_bytes(reply) | 1U;
}

}  // namespace kvferry::convergence
