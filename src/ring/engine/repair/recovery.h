// Recovery: makes this replica complete for the ranges that it owns, after its store has lost data
// or the ring has given it new ones.
// A complete replica has recovered its keys, and may vote on their reads and writes. A round copies
// the keys for which one peer has higher versions.
//
//   plan --> a round with each source --> refill records that have lost their value
//        --> erase stale keys without a version --> vote again
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/recovery_plan.h"
#include "ring/engine/repair/retry_timer.h"
#include "ring/engine/state/join.h"

namespace kvferry::convergence {

class LocalReplica;
class Phases;
struct NodeContext;

/// With so few racks in a datacenter, the others form no majority. A recovering replica then votes
/// on a key after it has pulled that key from all its sources.
inline constexpr std::uint32_t kPullBeforeUseRacksMax = 2;

class Recovery {
 public:
  Recovery(NodeContext& node, const Phases& phases, const LocalReplica& replica, Puller& puller);

  /// Starts a recovery if one is needed and possible. The Node calls it whenever it wakes.
  void step();
  /// Lets the present recovery end with the sources that can be reached.
  void force();

  /// `done` tells whether the replica may vote on the keys. It may run before this returns.
  void pull_before_use(std::span<const std::string> keys, StepDone done);

  bool is_running() const noexcept { return run_ != nullptr; }
  Progress progress() const;
  /// Explains what the recovery waits for, or is empty.
  const std::string& obstacle() const noexcept { return obstacle_; }
  bool may_have_unversioned_keys() const;
  /// Whether the store refused the last attempt to walk its keys.
  bool has_failed_scan() const noexcept { return has_failed_scan_; }

 private:
  struct Run {
    RecoveryPlan plan{};
    std::vector<std::shared_ptr<const RecoveryRights>> rights{};  // For each step.
    Stamp began{};
    std::uint64_t generation = 0;
    std::uint64_t ring_hash = 0;
    std::size_t step = 0;
    bool is_forced = false;
    bool erases_unversioned = false;  // As in RecoveryRights.
    bool has_gap = false;             // A round with a damaged source has failed.
  };
  using RunPtr = std::shared_ptr<Run>;
  /// Which of the keys that it is given pull_keys() asks for.
  enum class Choice : std::uint8_t { All, Unversioned, WithoutValue };

  void begin(RecoveryPlan plan);
  bool is_valid(const Run& run) const;
  void run_step(const RunPtr& run);
  void refill_from(const RunPtr& run, std::uint32_t first_segment);
  void scan_from(const RunPtr& run, const std::string& cursor);
  /// Pulls the chosen keys from all their sources.
  void pull_keys(const RunPtr& run, std::vector<std::string> keys, Choice choice, StepDone done);
  void pull_from_steps(const RunPtr& run, std::size_t step,
                       const std::shared_ptr<const std::vector<Record>>& wanted, RepairCause cause,
                       StepDone done);
  void finish(const RunPtr& run);
  void fail();

  NodeContext& node_;
  const Phases& phases_;
  const LocalReplica& replica_;
  Puller& puller_;
  RunPtr run_;
  RunPtr last_run_;  // Its plan serves pull_before_use() between a failed run and the next.
  Progress round_;
  RetryTimer retry_;
  std::string obstacle_;
  std::uint64_t runs_ = 0;
  bool has_failed_scan_ = false;
  bool is_forced_ = false;
};

}  // namespace kvferry::convergence
