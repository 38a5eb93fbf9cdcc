// StatusExchange: exchanges Status messages with the peers, and keeps the roster, which lists the
// present and former members of the ring.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: The Node owns it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>

#include "core/base/result.h"
#include "ring/engine/state/engine_dependencies.h"
#include "ring/engine/state/peers.h"
#include "ring/engine/state/ports.h"
#include "ring/engine/state/roster.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"

namespace kvferry::convergence {

class Phases;
struct NodeContext;

class StatusExchange final : public StatusSender {
 public:
  StatusExchange(NodeContext& node, Phases& phases, StatusObserver& observer);

  virtual ~StatusExchange() = default;

  void configure(const RingDescription& description);
  void on_state_loaded(const NodeState& stored);
  /// Makes the roster follow a new list of members.
  void follow_list();
  /// Merges `entries` into the roster. It is only for a ring that has no agreed list of members.
  void merge_roster(std::span<const RosterEntry> entries);
  void on_link(NodeId id, LinkState link);
  /// Forgets the peer's last status, and requests a new one if the connection to the peer is open.
  void start_over(NodeId id);
  /// Processes a peer's status, and returns this node's status as the reply. Returns nothing if the
  /// status is malformed, if its sender is outdated, or if this node does not admit the sender to
  /// the ring. A sender that gets no reply sends this node no other kind of request.
  std::optional<Status> on_status(NodeId sender, Status request);

  void exchange(NodeId id) override;
  /// Whether some Status has been outstanding for longer than an election timeout.
  bool has_late_exchange() const;
  /// Returns a counter that grows whenever a peer may have connected, disconnected, restarted,
  /// joined or left.
  std::uint64_t peer_changes() const noexcept { return peer_changes_; }
  /// Advances the ring's switch to versioned writes (Phase) if possible, and compares this node's
  /// clock with the peers' clocks. The Node calls step() after every change of a peer or of the
  /// members.
  void step();
  /// Call this when this node's store has just become ready. It checks the peers' last statuses to
  /// find out whether the store has missed a FLUSHALL, or must recover its data from other
  /// replicas.
  void review_peers();

  /// Reports to the peers whether this node is stopping and should lead no more updates.
  void set_stopping(bool is_stopping);
  /// Whether another replica should lead instead of this node. That holds while this node is
  /// stopping or distrusts its store, and just after its start until all peers have connected to
  /// it.
  bool avoids_leading() const noexcept;
  bool has_announced_drain() const;
  /// Whether the other members know that this node has left, so that it may be stopped.
  bool is_departure_known() const noexcept { return is_departure_known_; }

 private:
  void on_peer_changed();
  void on_exchanged(NodeId id, bool was_stopping, Status* reply);
  /// Builds this node's status for `receiver`. With `adds_log`, the status includes the LogStatus
  /// even if this node has no status from the receiver.
  Status compose(NodeId receiver, bool adds_log = false);
  void absorb(NodeId sender, NodeStatus status);
  void note_incompatible(NodeId sender, NodeStatus status, Compatibility compatibility);
  void apply(const base::Result<Roster::Change>& change);
  void review_addresses();
  void check_own_incarnation();
  void withhold_list_until_saved(std::uint64_t old_hash);

  void step_arrival();
  void step_departure();

  NodeContext& node_;
  Phases& phases_;
  StatusObserver& observer_;
  /// The assignment of key ranges to nodes that was last passed to LocalState and RecordIndex.
  std::shared_ptr<const Layout> followed_;
  /// The directory from which the roster's addresses were last copied.
  std::shared_ptr<const Directory> addressed_;
  /// The send time of each Status that has not been answered yet.
  std::multiset<base::SteadyTime> open_exchanges_;
  std::uint64_t peer_changes_ = 0;
  /// The number of new member lists that this node has adopted, but not yet saved to its store.
  /// While it is not 0, this node's statuses report the hash of the old members
  /// (`saved_roster_hash_`) instead of the hash of the present ones.
  std::size_t unsaved_lists_ = 0;
  std::uint64_t saved_roster_hash_ = 0;
  bool has_checked_clock_ = false;
  bool is_arriving_ = true;
  bool is_departure_known_ = false;
};

}  // namespace kvferry::convergence
