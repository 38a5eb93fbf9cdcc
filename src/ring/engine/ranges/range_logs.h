// RangeLogs: this node's replicas of the ranges' logs, from joining a log until it is fenced.
//
// Lifetime: RangeParts owns it.
// Threads:  one.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "ring/engine/ranges/founder.h"
#include "ring/engine/ranges/range_replica.h"
#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

struct RangeParts;
struct SharedState;

class RangeLogs {
 public:
  explicit RangeLogs(RangeParts& parts);

  /// The logs of the present layout. The reference is valid until the members or the ordering
  /// change.
  const std::shared_ptr<const LogLayout>& layout() const;
  /// Whether the ring's requests go through logs.
  bool is_on() const;
  log::Tuning tuning() const;

  /// Starts and ends replicas and founders. The Node calls it whenever it wakes.
  void step();
  /// Lets time pass for them.
  void tick();
  /// Steps the replicas to which something has happened.
  void pump();
  void on_store_opened(std::span<const StoredHardState> hard_states, std::vector<Tenure> reloaded);
  void on_node_down(NodeId id);
  /// Lets the requests that are blocked on `key` try again, because it has changed outside a log.
  void on_unordered_write(std::string_view key);
  void serve(Survey request, Respond<SurveyReply> respond);
  void found(const LogRange& range, const Charter& charter);
  /// See Founder::force().
  void force();
  /// Forgets the logs of places that this node hands over. Returns false while a replica still
  /// runs.
  bool release(const PlaceSet& places);

  /// Returns null unless this node takes part in that log.
  RangeReplica* find(const Stamp& ballot) const;
  /// Whether repair may install a version that a log has given. Otherwise only its leader supplies
  /// one, so that a version that was rolled back cannot spread.
  bool admits(std::string_view key, RepairCause cause, bool is_recovery);

  /// As of the last step(), but with the present lags.
  std::vector<RangeStatus> statuses() const;
  /// Returns what a member, or this node, has last announced about a range; null if it is down.
  const RangeStatus* status_of(NodeId id, const LogRange& range) const;
  /// Whether each own range has a leader, and this node has all but its latest entries.
  bool is_up_to_date() const;
  /// Whether it has yet to be up to date since it started or recovered, and waiting will do.
  bool is_catching_up() const noexcept { return is_catching_up_; }
  /// Whether this node leads a range that another voter could take over.
  bool has_range_to_hand_over() const;
  /// Explains why a range cannot get a leader, or is empty.
  std::string obstacle() const;

 private:
  const LogState& state() const;
  LogState& edit();
  void follow_changes();
  /// Stops the replicas at `places` of logs below `ballot`, and returns whether all have ended.
  bool end_replicas(const PlaceSet& places, const Stamp& ballot);
  void resume_replicas();
  void check_catching_up();
  void join(const LogRange& range, const Charter& charter);
  void join_announced(const LogRange& range);
  void save();
  void start_replicas();
  void answer_surveys();
  SurveyReply describe(const Survey& request) const;
  log::HardState hard_state_of(const Tenure& tenure) const;
  RangeStatus compose_status(const LogRange& range) const;

  RangeParts& parts_;
  SharedState& node_;
  mutable std::shared_ptr<const LogLayout> layout_;
  std::shared_ptr<const LogLayout> followed_;
  std::uint64_t generation_ = 0;
  std::map<Stamp, std::shared_ptr<RangeReplica>> replicas_;       // By ballot.
  std::map<std::uint64_t, std::shared_ptr<Founder>> founders_;    // By shape.
  std::vector<std::pair<Survey, Respond<SurveyReply>>> surveys_;  // They wait for replicas to end.
  std::vector<RangeStatus> statuses_;
  std::set<std::uint64_t> slots_;  // Those that the store may have.
  /// Replicas that were dropped during a read, which keeps them alive and still uses their slot.
  std::vector<std::weak_ptr<RangeReplica>> abandoned_;
  std::set<Stamp> founded_;  // This node starts their first election.
  std::uint64_t edits_ = 0;
  std::uint64_t saved_edits_ = 0;
  bool is_saving_ = false;
  bool is_catching_up_ = true;
};

}  // namespace kvferry::convergence
