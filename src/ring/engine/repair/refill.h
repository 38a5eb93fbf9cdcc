// Refill: takes a replica that doubts its store through the stages of ring/model/doubt.h, whatever
// the reason is.
//
// A refill makes the store forget its versions, and leaves the rest to the Recovery. The old keys
// stay until a copy replaces them, and a damaged store keeps its old files until the end.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "ring/engine/repair/refill_plan.h"
#include "ring/model/report.h"

namespace kvferry::convergence {

class LocalLogs;
struct NodeContext;
struct Range;

/// The pause between two refills doubles within these bounds, which count status intervals.
inline constexpr int kRefillPauseIntervalsMin = 5;
inline constexpr int kRefillPauseIntervalsMax = 3'600;

class Refill {
 public:
  Refill(NodeContext& node, const LocalLogs& logs) noexcept : node_(node), logs_(logs) {}

  /// The Node calls it whenever it wakes, after a withdrawn replica has left its logs.
  void step();
  /// Returns what force() would do, or None if the replica is not waiting for that decision.
  ForceReport::Action forced_action() const;
  void force();

  /// Returns a notice for each member that doubts its store, beginning with this node.
  std::vector<Notice> notices() const;

 private:
  RefillSource describe(NodeId owner, const Range& range) const;
  bool is_needed_by_new_owners() const;
  RefillPlan plan() const;
  bool have_sources_answered() const;
  base::SteadyTime due_at() const;
  bool would_refill_by_force(const RefillPlan& plan) const;
  void begin();
  void finish();
  std::string remedy() const;

  NodeContext& node_;
  const LocalLogs& logs_;
  /// The store's generation when it was asked to refill, until it has opened again.
  std::optional<std::uint64_t> asked_generation_;
  base::SteadyTime began_at_{};
  base::Millis pause_{0};
  bool is_forced_ = false;  // The old files may have writes that no other replica has.
};

}  // namespace kvferry::convergence
