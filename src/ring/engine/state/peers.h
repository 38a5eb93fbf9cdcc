// Peers: what this node knows of the other nodes: their links, last statuses and incarnations. A
// link is the connection to a peer. An incarnation is a stamp that a node renews whenever its store
// may have lost data. A view is a hash of a key's owners in one datacenter and of their
// incarnations.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: NodeContext owns it. A returned Status is valid until that peer's link or status
// changes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "ring/engine/state/layout.h"
#include "ring/engine/state/ports.h"
#include "ring/engine/state/quorum_tally.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"

namespace kvferry::convergence {

class LocalState;
struct NodeRuntime;

namespace members {
class Members;
}  // namespace members

struct Peer {
  LinkState link = LinkState::Untried;
  /// The peer has answered this node's Status message on the present connection. Each of the two
  /// nodes has therefore seen the other's state and reacted to it, for example by carrying out a
  /// FLUSHALL that it had missed. No other request is sent to the peer before that.
  bool is_greeted = false;
  std::optional<NodeStatus> status{};
  /// Whether this node can work with the peer, judging by `status`.
  Compatibility compatibility = Compatibility::Compatible;
  /// The peer's wall clock minus this machine's steady clock (NodeClock::base_of()).
  std::optional<std::int64_t> clock_base_ms{};
  /// When this node sent the Status that the peer has yet to answer; empty if there is none.
  std::optional<base::SteadyTime> asked_at{};
  /// The time up to which the peer has compared its keys with all other replicas, as its last
  /// status reported. The value is kept while the peer is down.
  Stamp last_synced{};
  /// The numbered databases that the peer's store can hold. They are kept while the peer is down.
  DatabaseLimits databases{};
  /// Identifies the serialization format of the peer's store. It is kept while the peer is down.
  std::uint64_t store_format = 0;
  base::SteadyTime last_asked_at{};
  base::SteadyTime heard_at{};  // When `status` arrived.
  /// A hash of the peer's last status, by which StatusSchedule::review() detects a change.
  std::uint64_t changes_hash = 0;
  /// `clock_base_ms` at the last StatusSchedule::review(), which thereby detects a clock jump.
  std::int64_t reviewed_clock_base_ms = 0;
  /// The size limit of an item in the peer's store, which is kept while the peer is down. It is 0
  /// if the store has no limit, and before the first status.
  std::uint64_t item_bytes_max = 0;
  bool must_ask_again = false;
  /// The peer has sent this process a Status request, and not only replies.
  bool has_connected = false;
  bool knows_of_drain = false;
  bool is_local = false;  // The peer is in this node's datacenter.
};

class Peers {
 public:
  Peers(NodeRuntime& node, const members::Members& members, const LocalState& state)
      : node_(node), members_(members), state_(state) {}

  /// Returns the entry of a peer. For an unknown peer, at() adds an entry, and find() returns null.
  Peer& at(NodeId id);
  const Peer* find(NodeId id) const;
  const std::map<NodeId, Peer>& all() const noexcept { return peers_; }

  /// Returns the last status of a peer that is connected and has compatible settings. Returns null
  /// for any other node, including this one.
  const NodeStatus* status(NodeId id) const;
  /// Returns the last status of a peer that is up, whose store is ready, and that has the same
  /// members and the same last flush (epoch) as this node. Returns null for any other node.
  const NodeStatus* in_step(NodeId id) const;
  /// Whether the node is connected and has compatible settings. This node itself is always up.
  bool is_up(NodeId id) const;
  /// Whether the node is up, can use its store, and is not late with its reply to a Status.
  bool is_responsive(NodeId id) const;
  /// Whether the node's store is known to be full or read-only, so that it may miss writes.
  bool refuses_writes(NodeId id) const;
  /// Whether the node is known to suspect that its own store has wrong data (model/doubt.h).
  bool is_doubted(NodeId id) const;
  /// Whether this node must let the other `replicas` serve the keys at the ring positions `places`.
  /// That is so if its own values may be wrong or unreadable, and a majority of the replicas is not
  /// known to have lost or damaged data. Such a majority has every acknowledged write, so the ring
  /// waits for those replicas even if they are down, however long that takes.
  bool defers(std::span<const NodeId> replicas, const PlaceSet& places) const;
  /// Whether this node must let the other replicas in its datacenter serve `key`. That is so if its
  /// store may silently return wrong values, and a majority of the replicas is not known to have
  /// lost or damaged data. Corruption that the store itself detects is no reason, because the store
  /// then returns an error for a damaged key, and its other keys are right.
  bool defers(std::string_view key) const;
  /// Whether another node among `replicas` has all keys of `places`, and could lead. A node that is
  /// starting, stopping, full or unresponsive, or that distrusts its store, does not count.
  bool has_fit_leader(std::span<const NodeId> replicas, const PlaceSet& places) const;
  /// Whether enough of the range's replicas are up and can use their stores to form the quorum that
  /// `demand` describes.
  bool can_reach(const Range& range, const Demand& demand) const;
  /// Whether the first contact with some member is still in progress.
  bool is_settling() const;
  /// Whether connections to the member are refused. That does not prove that the member has stopped
  /// or lost its data, because a firewall or a proxy may refuse connections while the member runs.
  bool is_stopped(NodeId id) const;
  /// Whether some peer's last status shows that it has the complete data of some range, and that
  /// its last flush of all databases has the timestamp `epoch`.
  bool has_voter_in(const Stamp& epoch) const;

  /// Whether some member that is up lacks what kPeerProtocol has added.
  bool has_previous_release() const;
  /// Whether all replicas of the range are known to be caches (the `memory` store or memcached).
  bool are_caches(const Range& range) const;

  /// Records a member's incarnation, the stamp that the member renews when its store may have lost
  /// data. Returns whether the incarnation is later than the known one.
  bool learn(const Incarnation& incarnation);
  Stamp incarnation(NodeId id) const;
  /// Passes each incarnation in `status` to learn(), and then removes all but the sender's and this
  /// node's from the status. Returns whether any incarnation was new.
  bool take_incarnations(NodeId sender, NodeStatus& status);
  /// Returns the members' incarnations (stamps that are renewed when a store may have lost data) to
  /// put into a status for `receiver`. If the receiver already knows the same incarnations as this
  /// node, the result has only the receiver's and this node's, and otherwise it has all.
  std::vector<Incarnation> incarnations_for(NodeId receiver);
  void set_item_bytes_max(NodeId id, std::uint64_t limit);
  /// Returns the smallest size limit of an item that another member has reported, or 0 for none.
  std::uint64_t item_bytes_max();
  std::uint64_t incarnations_hash();
  /// Returns a hash of the replicas of `range` in this datacenter, and of their incarnations
  /// (stamps that are renewed when a store may have lost data). A replica attaches this hash to its
  /// replies to requests that bypass the log, and only replies with equal hashes form a quorum.
  /// `range` must belong to the present layout.
  View view(const Range& range);

 private:
  bool has_store(NodeId id) const;
  bool may_be_intact(NodeId id, const PlaceSet& places) const;

  NodeRuntime& node_;
  const members::Members& members_;
  const LocalState& state_;
  std::map<NodeId, Peer> peers_;
  /// A fast index into `peers_`, which is a std::map so that iteration has a repeatable order.
  std::unordered_map<NodeId, Peer*> index_;
  std::uint64_t item_bytes_max_ = 0;
  /// The hash of the roster for which `item_bytes_max_` was computed; empty if that value is stale.
  std::optional<std::uint64_t> limited_roster_;
  std::map<NodeId, Incarnation> incarnations_;
  /// A hash of the incarnations of all members in the roster whose hash is `hashed_roster_`.
  std::uint64_t incarnations_hash_ = 0;
  std::uint64_t hashed_roster_ = 0;
  /// Caches view() by the index of the range. An element is 0 until it has been computed.
  std::vector<View> views_;
  std::uint64_t views_ring_hash_ = 0;
};

}  // namespace kvferry::convergence
