// SilenceWatch: notices that a peer has gone silent, long before a request to it times out.
// A leader is the replica that orders the updates of a key.
//
// An update that was sent to a dead or frozen leader has an unknown outcome, but one that was held
// back can go to another leader. A peer is overdue if it has sent no reply at all since a request
// that a quorum has answered without it, or for kSilenceMax after any request in the datacenter.
//
// Threads: one.
// Lifetime: NodeContext owns it.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "core/base/callback.h"
#include "core/base/clock.h"
#include "ring/engine/state/layout.h"
#include "ring/engine/state/quorum_tally.h"

namespace kvferry::convergence {

class Peers;
struct NodeRuntime;

inline constexpr base::Millis kSilenceMax{50};

class SilenceWatch {
 public:
  using Waiter = base::Callback<void(bool has_replied)>;

  SilenceWatch(NodeRuntime& node, const Peers& peers) : node_(node), peers_(peers) {}

  /// Call this for each request to `peer`, and on_ended() when that request ends.
  void on_sent(NodeId peer);
  /// A request has ended, with a reply or without one.
  void on_ended(NodeId peer, bool has_replied);
  /// Notes the owners in the demanded datacenters that have not yet replied to a decided round.
  void on_quorum(const Range& range, const Demand& demand, const QuorumTally& tally);

  bool is_overdue(NodeId peer) const;
  /// Calls `waiter` after the next request to an overdue peer has ended, or after the next tick().
  void wait_for(NodeId peer, Waiter waiter);
  void tick();

 private:
  struct Silence {
    std::optional<base::SteadyTime> since{};  // The first request after the last reply.
    bool is_outpaced = false;
    std::vector<Waiter> waiters{};
  };

  bool is_long(NodeId peer, const Silence& silence) const;
  void release(Silence& silence, bool has_replied);

  NodeRuntime& node_;
  const Peers& peers_;
  std::map<NodeId, Silence> silences_;
};

}  // namespace kvferry::convergence
