// Founder: starts a new log for a range that has none, or whose log can elect no leader.
//
//   trial survey --> survey that ends the old logs --> copy, and check the sources --> LogConfig
//
// The trial changes nothing, so a node that cannot succeed disturbs no log. The other owners learn
// of the configuration from the founder's status.
//
// Lifetime: RangeLogs owns one for each range in which this node votes, as long as the layout and
//           the store stay the same. Callbacks in flight share it.
// Threads:  one.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "ring/engine/ranges/founding/founding_plan.h"
#include "ring/engine/ranges/log_layout.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/retry_timer.h"

namespace kvferry::convergence {

class Failover;
class LogDirectory;
class OrderingFence;
class ProtocolSwitch;
struct NodeContext;

/// An operator's `force` outlasts a working leader, or a failed attempt to choose a history, for
/// this many election timeouts.
inline constexpr int kTimeoutsOfForceMax = 10;

class Founder : public std::enable_shared_from_this<Founder> {
 public:
  struct Collaborators {
    Puller& puller;
    const LogDirectory& directory;
    const OrderingFence& fence;
    const Failover& failover;
    const ProtocolSwitch& protocol;
  };

  /// Receives the configuration, the history and any pending flush of the new log, which this node
  /// must then join.
  using OnFounded = std::function<void(const LogRange&, const LogConfig&, const log::History&,
                                       log::PendingFlush flush)>;

  /// `range` is part of `layout`.
  Founder(NodeContext& node, const Collaborators& collaborators,
          std::shared_ptr<const LogLayout> layout, const LogRange& range, OnFounded on_founded);

  /// Starts an attempt if one is needed, and it is this node's turn.
  void step();
  /// Lets the next attempts do without the members that cannot be reached.
  void force();
  /// Founds a log with the history of `holder`, which the replicas of other histories then follow.
  void choose(NodeId holder);
  void cancel();

  /// Whether an attempt has begun to end the old logs.
  bool is_founding() const noexcept { return stage_ == Stage::Founding; }
  /// Explains why the last attempt has failed, or is empty.
  const std::string& obstacle() const noexcept { return obstacle_; }
  /// Returns a node whose replica had another history than this node's in the last survey, or 0.
  NodeId rival() const noexcept { return rival_; }

 private:
  ///   Idle --step()--> Trial --it can succeed--> Founding      (retry_after() returns to Idle)
  enum class Stage : std::uint8_t { Idle, Trial, Founding };
  using Next = void (Founder::*)(const SurveyResult&);

  bool is_valid() const;
  bool stands_back() const;
  /// Returns how long the need for a log must last before this node acts, or nothing without one.
  std::optional<base::Millis> patience() const;
  std::vector<NodeId> find_holders() const;
  void set_rivals_aside(SurveyResult& result);
  /// Adds what this node knows about the members to their replies.
  void complete(SurveyResult& result) const;
  void survey(const Stamp& ballot, Next next);
  /// Returns how much longer the existing log gets to elect a leader. The first call starts that
  /// time.
  base::Millis await_election();
  void on_trial(const SurveyResult& result);
  void on_promised(const SurveyResult& result);
  void copy_from(std::size_t index);
  void on_checked(const SurveyResult& result);
  void finish();
  void retry_after(base::Millis delay);
  void fail();

  NodeContext& node_;
  Puller& puller_;
  const LogDirectory& directory_;
  const OrderingFence& fence_;
  const Failover& failover_;
  const ProtocolSwitch& protocol_;
  OnFounded on_founded_;
  std::shared_ptr<const LogLayout> layout_;
  const LogRange& range_;
  std::uint64_t generation_;
  std::optional<base::SteadyTime> needed_since_;
  base::SteadyTime forced_at_{};
  base::SteadyTime retry_at_{};
  RetryTimer retry_;
  Stage stage_ = Stage::Idle;
  Stamp ballot_;  // That of the new log, from the stage Founding on.
  FoundingPlan plan_;
  std::shared_ptr<LogCopy> copy_;
  std::string obstacle_;
  NodeId rival_ = 0;
  NodeId chosen_ = 0;  // The node whose history an operator has chosen.
  bool is_cancelled_ = false;
  bool is_forced_ = false;
  std::optional<base::SteadyTime> awaits_election_since_;
};

}  // namespace kvferry::convergence
