// LocalState: the life cycle of the node's store, and the NodeState that is kept in it.
// A stamp is a logical timestamp. A promise commits this replica to vote for no stamp below a
// leader's ballot, and the ceiling is a stored upper limit for all promises. Each flush starts an
// epoch, and the node takes a new incarnation whenever its store may have lost data.
//
//   Unknown --opened--> Ready <--done-- Wiping
//      |                 |  \--flush-----^
//      \--failed--> Closed <--lost; opens again by itself
//
// Threads: Only the engine's thread uses this code.
// Lifetime: NodeContext owns it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/callback.h"
#include "core/base/log.h"
#include "ring/engine/state/layout.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class LocalStateHost;
struct NodeRuntime;

namespace members {
class Members;
}  // namespace members

/// Instead of each Paxos promise, a node saves an upper limit for the promised ballots, which are
/// timestamps. The limit is this far ahead of the latest promised ballot, so that few promises wait
/// for a save.
inline constexpr base::Millis kCeilingLead{1'000};
/// A store counts as full for this long after it has refused a write.
inline constexpr base::Millis kFullTime{5'000};

class LocalState final : public StoreListener {
 public:
  using Done = base::Callback<void(bool)>;

  LocalState(NodeRuntime& node, members::Members& members, LocalStateHost& host);

  void on_store_opened(StoreOpening opening) override;
  void on_store_closed(std::string_view reason) override;
  void on_store_measured(const ReplicaStoreStats& figures) override;

  const NodeState& get() const noexcept { return state_; }
  /// Returns the state for modification. The change is saved soon, with the next save() or at the
  /// end of this event-loop iteration.
  NodeState& edit();
  /// Writes the present NodeState to the store, and calls `done` with whether that has succeeded.
  void save(Done done);

  bool is_ready() const noexcept { return stage_ == Stage::Ready; }
  bool is_unknown() const noexcept { return stage_ == Stage::Unknown; }
  bool is_closed() const noexcept { return stage_ == Stage::Closed; }
  const std::string& closed_reason() const noexcept { return closed_reason_; }
  const StoreOpening& opening() const noexcept { return opening_; }
  const ReplicaStoreStats& figures() const noexcept { return figures_; }
  /// Whether the store refuses writes, or has done so within kFullTime.
  bool is_full() const;
  void note_full();
  /// Returns the bytes that the store has left, or nothing for a cache or a store without a limit.
  std::optional<std::uint64_t> room_bytes() const;
  /// Whether the store holds a NodeState that was saved under another node id, or with other
  /// settings for placing keys on the ring, and that this node must not overwrite yet.
  bool is_borrowed() const noexcept { return is_borrowed_; }
  /// Whether the replica has all keys that it owns, and votes on all of them.
  bool is_whole() const { return is_ready() && !is_withdrawn() && state_.complete == state_.owned; }
  /// Whether this process has opened and accepted a store at least once.
  bool has_loaded() const noexcept { return has_loaded_; }

  // A doubt is the node's suspicion that its own store has wrong data. ring/model/doubt.h draws the
  // stages of a doubt, and repair/refill.h moves the node through those stages.
  const Doubt& doubt() const noexcept { return state_.doubts.own; }
  bool is_withdrawn() const noexcept { return doubt().stage == Doubt::Stage::Withdrawn; }
  base::SteadyTime doubted_at() const noexcept { return doubted_at_; }
  /// Whether other replicas should avoid copying keys from this one, because its values may be
  /// wrong, or because a replica has already failed to copy a value that is damaged here.
  bool is_unfit_source() const noexcept {
    return doubt().distrusts_values() || (doubt().awaits_refill() && has_failed_copy_);
  }
  /// Records that another replica cannot resynchronize from this node, because a value is damaged
  /// here. This node then gives up any leadership, so that the replica can resynchronize from a new
  /// leader.
  void note_failed_copy();
  /// Whether the node suspects that its stored values are wrong, and may have begun to suspect that
  /// only after it saw `stamp`.
  bool has_come_to_distrust(const Stamp& stamp) const noexcept {
    return doubt().distrusts_values() && stamp < doubt_stamp_;
  }
  /// Whether the node doubts its store only because the store has restarted with its version
  /// records but without any keys.
  bool is_only_empty() const noexcept { return is_only_empty_; }
  /// Makes the node distrust its store. The replica withdraws at once: it stops leading, voting and
  /// serving.
  void raise_doubt(DoubtReason reason);
  /// Chooses whether a replica that distrusts its store stays out of all voting (Stage::Withdrawn),
  /// or votes because the other replicas are no majority without it (Stage::Needed).
  /// REQUIRES: doubt().awaits_refill().
  void set_withdrawn(bool is_withdrawn);
  void end_doubt(std::string_view cause);

  /// Returns a counter that grows whenever earlier reads from the store may have become invalid,
  /// for example when the store reopens or is emptied. An operation passes it to is_current()
  /// later.
  std::uint64_t generation() const noexcept { return generation_; }
  bool is_current(std::uint64_t generation) const noexcept {
    return is_ready() && generation == generation_;
  }

  /// Declares that the store may have lost data. The node takes a new incarnation, which voids its
  /// earlier votes, and does not vote until it has recovered its keys from other replicas.
  void lose_data(std::string_view reason);
  /// Forgets this node's term, vote and position in every replicated log, and the Paxos promises
  /// that it has given to nodes that wanted to start new logs. The node must then copy the keys of
  /// each of its ranges from the leader of a newer log.
  void discard_logs();
  /// Empties the store, and forgets the timestamp of the last FLUSHALL, so that the node adopts the
  /// one that its peers report. Call lose_data() first.
  void start_empty();
  void follow_layout(const Layout& layout, const PlaceSet& missed);
  /// Returns the ring positions that this node has yet to hand over to a new owner, and for which
  /// it had all keys when it lost ownership. The set is kept only in memory, so it is empty after a
  /// restart, and after the store has lost data.
  PlaceSet intact_outgoing() const { return intact_outgoing_.intersection(state_.outgoing); }
  /// Closes a store with another application's keys if this node is joining a running ring. Call it
  /// whenever the node has adopted a member list, before it follows that list.
  void review_unclaimed_keys();
  /// Compares a peer's status with this node's state. This node empties its store if it has missed
  /// a FLUSHALL. It recovers its keys from other replicas if the status shows that this node's data
  /// is out of date.
  void review(NodeId id, const NodeStatus& peer);

  /// Returns the stamp of the ring's last flush. The store may not have been emptied for it yet.
  const Stamp& epoch() const noexcept { return epoch_; }
  /// Empties the store for the flush with the stamp `epoch`, unless the node knows of a later
  /// flush. `done` receives whether the store was emptied.
  void flush(const Stamp& epoch, NodeId coordinator, Done done);
  /// Lets a ring of caches restart empty: empties the store if `epoch` is later than the last
  /// FLUSHALL that the node knows. The empty replica then counts as having all its keys, and votes
  /// without first recovering from other replicas.
  void start_cold(const Stamp& epoch, NodeId coordinator);

  /// Whether the peer has missed the last FLUSHALL, and this node must send it a Flush message. A
  /// peer normally learns of a FLUSHALL from the periodic status of a replica that has all its keys
  /// and so votes. The message is needed only if no such replica has applied the FLUSHALL.
  bool must_repeat_flush(const NodeStatus& peer) const;

  /// Returns the floor, a lower limit for the stamps that the replica votes for. The floor stands
  /// in for the Paxos promises that the replica may have forgotten.
  const Stamp& floor() const noexcept { return floor_; }
  void raise_floor(const Stamp& stamp);
  /// Returns an upper limit for all ballots that this replica has promised in per-key Paxos.
  const Stamp& promised() const noexcept { return promised_; }
  /// Makes a Paxos promise for `ballot` survive a restart, and then calls `done` with whether that
  /// has succeeded. `done` may run before this returns.
  void secure_promise(const Stamp& ballot, Done done);

 private:
  enum class Stage : std::uint8_t { Unknown, Closed, Wiping, Ready };

  /// Treats the store as closed if its keys were placed on the ring with another hash, hash tag or
  /// distribution. Returns whether it has closed the store.
  bool refuse_other_placement(const NodeState& stored, const StoreOpening& opening);
  bool refuse_unclaimed_keys(const StoreOpening& opening);
  void follow_loss(bool has_lost_entries);
  void doubt_empty_store();
  void load(const NodeState& stored);
  void review_epoch(NodeId id, const NodeStatus& peer);
  void enter_epoch(const Stamp& epoch, NodeId peer);
  void wipe();
  void on_wiped(const Stamp& epoch, StoreOutcome outcome);
  void become_ready();
  NodeState stored_form() const;
  void write_state();
  void on_marked(const Mark& mark);
  static void finish(std::vector<Done>& waiters, bool is_done);

  NodeRuntime& node_;
  members::Members& members_;
  LocalStateHost& host_;
  NodeState state_;
  PlaceSet intact_outgoing_;
  StoreOpening opening_;
  ReplicaStoreStats figures_;
  base::LogThrottle refusal_throttle_;
  base::SteadyTime full_until_{};
  base::SteadyTime doubted_at_{};
  /// A stamp above all stamps that the node had seen when it began to doubt its store.
  Stamp doubt_stamp_;
  std::string closed_reason_;
  Stage stage_ = Stage::Unknown;
  std::uint64_t generation_ = 0;
  Stamp epoch_;
  NodeId flushed_by_ = 0;  // The node from which this node learned of the flush `epoch_`.
  /// The timestamp of the FLUSHALL with which a ring of caches restarts empty (see start_cold()).
  /// Once the store has been emptied for exactly this FLUSHALL, the replica counts as having all
  /// its keys, and needs no recovery.
  Stamp cold_epoch_;
  Stamp floor_;
  Stamp promised_;
  Stamp saved_ceiling_;
  std::vector<Done> save_waiters_;
  std::vector<Done> flush_waiters_;
  bool has_loaded_ = false;
  /// Whether another replica has failed to copy this node's keys because a value is damaged here.
  /// The flag is cleared when this node trusts its store again.
  bool has_failed_copy_ = false;
  bool is_only_empty_ = false;
  bool is_borrowed_ = false;
  bool is_dirty_ = false;
  bool is_saving_ = false;
  /// Whether the node knows the last flush that was applied to this store. It is false for a store
  /// that had no saved NodeState, until the node applies a flush.
  bool knows_store_epoch_ = false;
  /// `epoch_` came from a Flush message, and not from the store or from a peer's status.
  bool was_told_to_flush_ = false;
};

}  // namespace kvferry::convergence
