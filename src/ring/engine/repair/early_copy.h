// EarlyCopy: copies the keys that a planned membership change will give to this node, while the
// present owners of those keys still serve.
//
// After a change of its owners, a range has no spare replica until the new owner has recovered. The
// change therefore waits for this copy, so that the recovery has little left to do. The copy gives
// no guarantee, and the node neither votes nor serves from the copied keys.
//
// A run begins when a member prepares to add this node, or when another member plans to leave. The
// run ends, in any stage, when the owners change or the plan is cancelled.
//
//   (begin) --> Copying --the last pass has ended, or no key is missing--> Done
//                |   ^
//     the store  |   |  the store has room again
//     is nearly  v   |
//     full     LacksRoom
//
// The copied ring positions count as NodeState::outgoing (stored but not owned) from the start. Key
// counts therefore skip the copied keys, the purge of tombstones waits for them, and the Handover
// erases them if the plan is cancelled or the node restarts.
//
// Lifetime: The Node owns the EarlyCopy.
// Threads: Only the engine's thread uses this code.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "ring/engine/repair/retry_timer.h"
#include "ring/engine/state/layout.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

class LocalLogs;
class Puller;
struct NodeContext;

class EarlyCopy {
 public:
  EarlyCopy(NodeContext& node, Puller& puller, const LocalLogs& logs)
      : node_(node), puller_(puller), logs_(logs) {}

  /// Starts, continues or ends the copy, as the planned membership change requires. The Node calls
  /// step() whenever it wakes.
  void step();

  /// Returns how far the node has come in copying its future keys. A node that is about to join
  /// reports Copying even before it has begun, so that no member adds the node too early.
  EarlyCopyStage stage() const;
  /// Returns the id of the leaving member's plan (PlacementStatus::departure) for which this node
  /// copies keys, or 0 if there is no such plan.
  std::uint64_t departure() const noexcept { return run_ == nullptr ? 0 : run_->plan.departure; }
  Progress progress() const;

 private:
  struct Plan {
    NodeId subject = 0;  // The member that is leaving, or this node if this node is joining.
    std::uint64_t departure = 0;
    std::uint64_t ring_hash = 0;
    Stamp incarnation{};

    friend bool operator==(const Plan&, const Plan&) = default;
  };
  struct Run {
    Plan plan{};
    std::shared_ptr<const Layout> next_layout{};
    EarlyCopyStage stage = EarlyCopyStage::Copying;
    PlaceSet missing{};  // The ring positions that the present pass has yet to copy.
    base::SteadyTime pass_began{};
    unsigned passes = 0;
    unsigned failures = 0;
    bool is_pulling = false;
    Progress round{};
    RetryTimer retry{};
  };

  bool is_newcomer() const;
  std::optional<Plan> find_plan() const;
  void begin(const Plan& plan);
  void end();
  bool is_nearly_full() const;
  NodeId find_source(const Range& range) const;
  void pull_next();
  void on_pulled(const PlaceSet& places, bool is_done);
  void enter(EarlyCopyStage stage);
  void announce();

  NodeContext& node_;
  Puller& puller_;
  const LocalLogs& logs_;
  std::shared_ptr<Run> run_;
};

}  // namespace kvferry::convergence
