// LogDirectory knows which logs the ring needs, one for each range, and what each member has last
// announced about them. The code that creates logs, the replicas and the coordinators of requests
// all look logs up here.
//
// Lifetime: The Node owns it.
// Threads: Only the engine's thread uses it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/engine/paxos/ports.h"
#include "ring/engine/ranges/log_layout.h"
#include "ring/log/ports.h"
#include "ring/model/messages.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::convergence {

struct NodeContext;

class LogDirectory final : public LogFacts {
 public:
  explicit LogDirectory(const NodeContext& node);
  virtual ~LogDirectory() = default;

  /// Returns which datacenter leads the logs, and the state of the last failover. Only the class
  /// Failover changes it.
  const Ordering& ordering() const noexcept { return ordering_; }
  void set_ordering(Ordering ordering) { ordering_ = std::move(ordering); }
  const std::string& ordering_datacenter() const override { return ordering_.datacenter; }

  /// Returns the logs that the current members need, one for each range. The reference is valid
  /// until the members or the datacenter that leads the logs change.
  const std::shared_ptr<const LogLayout>& layout() const;
  /// Whether the ring's requests go through logs.
  bool is_on() const;
  log::Tuning tuning() const;
  /// Whether requests for the keys of `bucket`, a class of keys with its own settings, bypass the
  /// replicated logs. They do if its `ordering_datacenter` setting names a datacenter other than
  /// the one in which the logs' leaders are.
  bool is_unlogged(const ring::BucketType& bucket) const;
  /// Whether requests for any of `keys` bypass the replicated logs. They do if the settings for the
  /// key's prefix (its BucketType) have an `ordering_datacenter` other than the datacenter in which
  /// the logs' leaders are.
  bool has_unlogged(std::span<const std::string_view> keys) const;

  /// Returns what member `id`, which may be this node, has last announced about the log of `range`.
  /// Returns null if the member is down or has announced nothing valid about that log.
  const RangeStatus* status_of(NodeId id, const LogRange& range) const;
  /// Returns the history that member `id` has last announced for `range`. Returns null if there is
  /// none, or if `id` is this node.
  const RangeHistory* history_of(NodeId id, const LogRange& range) const;
  /// Whether the replicas of this log record which entries they know to be committed, so that they
  /// can refuse a leader that lacks them. That needs at least three voters: with one or two, a log
  /// may lose committed entries by design.
  bool guards_commits(const LogConfig& config) const;
  /// Returns a voter's announcement that names the leader of `range`, or null if no responsive
  /// voter knows a leader. If the voters disagree, the newest log wins, and within that log the
  /// latest term. The leader's own announcement is preferred.
  const RangeStatus* leader_status_of(const LogRange& range) const;
  /// Returns the ballot (the timestamp that identifies a log) of the range's latest log, or zero if
  /// no replica has announced a log.
  Stamp latest_ballot(const LogRange& range) const;
  bool has_all_leaders() const;
  /// Whether a majority of `voters` is up and answers promptly.
  bool has_majority(std::span<const NodeId> voters) const;
  bool is_copying(NodeId id) const override;
  bool is_only_behind(NodeId id) const override;
  void set_only_behind(bool is_only_behind) noexcept { is_only_behind_ = is_only_behind; }
  /// Whether at least half of this datacenter's replicas of `range` are not known to have data that
  /// matches a log position, for example because they are copying keys from the leader. The
  /// datacenter then has no majority to acknowledge a log entry. The result is always false if the
  /// datacenter has only one or two replicas, because those acknowledge entries even while they
  /// copy.
  bool is_site_copying(const LogRange& range) const;
  bool lags_behind_log(const Range& range) const override;

  /// Returns what this node announces to its peers about the logs of its own ranges. Only RangeLogs
  /// changes it.
  const std::vector<RangeStatus>& own_statuses() const noexcept { return own_statuses_; }
  void set_own_statuses(std::vector<RangeStatus> statuses);
  /// Returns the leader that this node knew when it last took part in a log of the range, or 0.
  NodeId last_leader_of(const LogRange& range) const;
  /// Whether own_statuses() still describes the logs in this node's store. It becomes false when
  /// the store is emptied or reopened (LocalState::generation() changes), and true again when
  /// RangeLogs calls follow_store().
  bool has_followed_store() const;
  /// Clears own_statuses() if LocalState::generation() has changed since the last call, as it does
  /// after a flush. Returns whether it had changed.
  bool follow_store();

 private:
  const NodeContext& node_;
  Ordering ordering_;
  mutable std::shared_ptr<const LogLayout> layout_;
  std::vector<RangeStatus> own_statuses_;
  /// The leader that this node last knew for each range, keyed by LogRange::shape.
  std::map<std::uint64_t, NodeId> last_leaders_;
  std::uint64_t generation_ = 0;
  bool is_only_behind_ = false;
};

}  // namespace kvferry::convergence
