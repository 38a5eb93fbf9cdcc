// RangeLogs manages this node's replicas of the ranges' logs. It runs each replica from the time
// when the node joins the log until a later log replaces that log.
//
// Lifetime: The Node owns the RangeLogs.
// Threads:  Only the engine's thread uses a RangeLogs.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/ranges/founding/founder.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/ports.h"
#include "ring/engine/ranges/replica/range_replica.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

struct NodeContext;

class RangeLogs final : public ReplicaSide, public LocalLogs {
 public:
  /// A conflict in which `node` and `rival` have different log histories for `range`, so that one
  /// lacks entries that the other knows to be committed.
  struct Dispute {
    const LogRange* range = nullptr;
    NodeId node = 0;
    NodeId rival = 0;
  };

  RangeLogs(NodeContext& node, LogDirectory& directory, const Founder::Collaborators& for_founders,
            const RangeReplica::Collaborators& for_replicas);
  virtual ~RangeLogs() = default;

  /// Starts and ends this node's replicas of the logs, and also starts and ends the Founders (the
  /// objects that create new logs). The Node calls step() whenever it wakes.
  void step();
  void tick() override;
  void pump() override;
  bool deliver(const Stamp& ballot, NodeId from, log::Message& message) override;
  void on_store_opened(std::span<const StoredHardState> hard_states,
                       std::vector<StoredReplica> reloaded);
  /// Returns whether the reopened store has lost entries: some log's position in `hard_states` is
  /// below a position that the store confirmed before it closed.
  bool has_lost_entries(std::span<const StoredHardState> hard_states);
  void on_node_down(NodeId id);
  /// Lets the blocking commands that wait for `key` try again, because a write that bypassed the
  /// log has changed the key.
  void on_unordered_write(std::string_view key);
  void serve(Survey request, Respond<SurveyReply> respond);
  /// Lets this node create new logs without the members that it cannot reach, for `kvferry ring
  /// force`. See Founder::force().
  void force();
  /// Resolves conflicting log histories in favour of this node, for `kvferry ring force`. Each
  /// disputed range of which this node has current data gets a new log that starts from this node's
  /// data.
  void choose();
  bool can_choose() const;
  /// Reads the other members' statuses to learn whether one of them still holds keys that it no
  /// longer owns, and whether one asks this node to create a log. The Node calls this once in each
  /// status interval.
  void review_peers();

  /// Returns this node's running replica of the log that `ballot` identifies, or null if there is
  /// none.
  RangeReplica* find(const Stamp& ballot) const;

  /// Returns the status of each range that this node owns, as of the last step(), but with the
  /// followers' present lags.
  std::vector<RangeStatus> statuses() const;
  std::vector<RangeHistory> histories() const;
  /// Returns the conflicts between log histories that this node or one of its peers has found.
  std::vector<Dispute> disputes() const;
  /// Returns whether some running replica knows of a committed position that it has yet to save in
  /// the store.
  bool has_unsaved_commit() const;
  /// Returns whether this node's replicas have yet to catch up with their leaders after a start or
  /// a recovery. Returns false if waiting would not help, for example while the store is full.
  bool is_catching_up() const noexcept { return is_catching_up_; }
  /// Returns whether some replica is behind its leader now, or has none, and waiting would help.
  bool can_catch_up() const;
  /// Returns whether this node leads a range whose leadership it could transfer to another voter.
  bool can_transfer_leadership() const;
  /// Returns whether `holds` is true for one of this node's replicas that follow a leader.
  bool has_follower_that(bool (log::Follower::*holds)() const) const;
  /// Returns a message for the operator that explains why a range cannot get a new log, and so has
  /// no leader. Returns an empty string if no range has that problem.
  std::string obstacle() const;
  /// Whether no replica of this node lags by more than a heartbeat, however slow its disk is.
  bool are_prompt() const { return are_all(&log::Replica::is_prompt); }

  // The following functions implement LocalLogs.
  bool has_logs() const override { return directory_.is_on(); }
  bool are_up_to_date() const override { return are_all(&log::Replica::is_up_to_date); }
  base::Millis site_lag_of(NodeId id) const override;
  bool leads(const LeaderTerm& term) const override;
  bool on_fetch(const LeaderTerm& term, NodeId follower, OpenFetch fetch) override;
  bool will_apply(std::string_view key, const Version& version) const override;
  bool is_followed_by(NodeId owner, const Range& range) const override;
  Role role_of(NodeId owner, const Range& range) const override;
  bool may_install_logged(std::string_view key, RepairCause cause, bool is_recovery) override;
  bool release(const PlaceSet& places) override;

 private:
  bool are_all(bool (log::Replica::*test)() const) const;
  /// This node's request that the voter `founder` create a new log from this node's data, after an
  /// operator has resolved a conflict between log histories in favour of this node. The node's
  /// status messages carry the request until `until`. See RangeHistory::founder.
  struct Choice {
    NodeId founder = 0;
    Stamp promise{};
    base::SteadyTime until{};
  };

  const std::shared_ptr<const LogLayout>& layout() const { return directory_.layout(); }
  const LogState& state() const;
  LogState& edit();
  void follow_changes();
  /// Stops each replica on this node that holds keys in `places` (intervals of the hash ring), if
  /// its log was created before the log with the id `ballot`. Returns false if one of those
  /// replicas still waits for a store operation to end.
  bool end_replicas(const PlaceSet& places, const Stamp& ballot);
  void resume_replicas();
  void check_catching_up();
  void join(const LogRange& range, const LogConfig& config, const log::History& history,
            log::PendingFlush flush);
  /// Returns the latest log of `range` that another owner announces in its status, together with
  /// that owner. The pointer is null if no owner announces a log with the range's present voters.
  std::pair<NodeId, const LogConfig*> find_announced(const LogRange& range) const;
  /// Checks whether it is safe to delete the keys of a range that this node no longer owns. If the
  /// range's latest log lacks entries that this node knows to be committed, it returns the owner
  /// that announces that log. Otherwise it returns 0.
  NodeId find_rival_successor(const LogRange& range) const;
  /// Creates the new logs that the node `id` requests in its status message. A node requests one if
  /// an operator has resolved a conflict between log histories in its favour, but the node is not a
  /// voter, and so cannot create a log itself.
  void follow_choices_of(NodeId id);
  /// Returns the voter that would create a new log of `range` from this node's data, if an operator
  /// resolved a conflict between log histories in favour of this node. Returns 0 if no voter could.
  NodeId find_chosen_founder(const LogRange& range) const;
  /// Joins the latest log of `range` that another owner announces in its status, if this node is
  /// allowed to join it. If that log lacks entries that this node knows to be committed, the node
  /// stays out, and the result is the announcing owner. In all other cases the result is 0.
  NodeId join_announced(const LogRange& range);
  void join_founded(const LogRange& range, const LogConfig& config, const log::History& history,
                    log::PendingFlush flush);
  bool would_discard_commit(const LogRange& range, const LogConfig& config,
                            const log::History& history) const;
  NodeId find_rival(const LogRange& range, const RangeStatus& status) const;
  void set_rivals(std::map<std::uint64_t, NodeId> rivals);
  /// Returns this node's stored replicas that hold keys in `places`, with their present hard
  /// states.
  std::vector<StoredReplica> replicas_at(const PlaceSet& places) const;
  void on_fetched(const Stamp& ballot) const;
  void save();
  void start_replicas();
  void answer_surveys();
  SurveyReply describe(const Survey& request) const;
  log::HardState hard_state_of(const StoredReplica& stored) const;
  RangeStatus compose_status(const LogRange& range) const;

  NodeContext& node_;
  LogDirectory& directory_;
  const Founder::Collaborators for_founders_;
  const RangeReplica::Collaborators for_replicas_;
  std::shared_ptr<const LogLayout> followed_;
  /// This node's replicas, each keyed by the ballot that identifies its log.
  std::map<Stamp, std::shared_ptr<RangeReplica>> replicas_;
  /// The Founder that creates a range's next log, keyed by LogRange::shape (a hash of the range's
  /// keys and owners).
  std::map<std::uint64_t, std::shared_ptr<Founder>> founders_;
  /// Requests from nodes that are creating a new log for a range, and that ask for this node's
  /// position in the range's older logs. Each is answered once this node's replicas of those logs
  /// have stopped.
  std::vector<std::pair<Survey, Respond<SurveyReply>>> surveys_;
  /// The slots (storage ids) under which the store may hold a hard state. save() deletes the unused
  /// ones.
  std::set<std::uint64_t> slots_;
  /// Closing the store ends all replicas. For each of them, this holds the last log position that
  /// the store had reported as saved, so that a loss can be detected when the store reopens. The
  /// map's key is the id (slot) under which the store keeps the replica's hard state.
  std::map<std::uint64_t, log::Position> stored_positions_;
  /// Replicas that were dropped while the store was running a read for them. The read keeps such a
  /// replica alive, and still uses the id (slot) under which the store keeps the replica's hard
  /// state. No unused hard state is deleted until these replicas are gone.
  std::vector<std::weak_ptr<RangeReplica>> abandoned_;
  /// For each range, by LogRange::shape, the node whose log history conflicts with this node's.
  std::map<std::uint64_t, NodeId> rivals_;
  /// For each range, by LogRange::shape, this node's request that a voter create a new log.
  std::map<std::uint64_t, Choice> choices_;
  /// The ballots of the logs that this node has just created. Its replica of each starts the first
  /// election at once.
  std::set<Stamp> founded_;
  std::uint64_t edits_ = 0;
  std::uint64_t saved_edits_ = 0;
  bool is_saving_ = false;
  bool is_catching_up_ = true;
  /// Some member may still hold the keys of a range that it no longer owns. Leaders then keep their
  /// whole history of terms, so that this member can check, before it deletes the keys, that the
  /// range's new log has every entry that the member knows to be committed.
  bool may_be_handed_over_ = true;
  /// The store was empty when it opened, and has since received keys only from other replicas. This
  /// node reports that (SurveyReply::is_refilled) to a node that is creating a new log.
  bool is_refilled_ = false;
};

}  // namespace kvferry::convergence
