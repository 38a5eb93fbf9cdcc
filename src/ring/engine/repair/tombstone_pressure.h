// TombstonePressure: decides how long tombstones can wait for the next sweep.
// A tombstone is the record of a deleted or expired key, and may be purged below the horizon.
//
// A node whose store they are about to fill announces that it needs a purge. All members then
// compare their keys without a pause, so that the horizon follows the present closely, and that
// node sweeps whenever the horizon has passed its last sweep.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstdint>

#include "core/base/clock.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct NodeContext;

class TombstonePressure {
 public:
  explicit TombstonePressure(NodeContext& node) noexcept : node_(node) {}

  /// The Node calls it whenever it wakes. `has_news` says whether a member may have changed.
  void step(bool has_news);

  /// Whether this node needs a purge.
  bool needs_purge() const noexcept { return needs_purge_; }
  /// Whether some member does, and all can help.
  bool is_urgent() const noexcept { return is_urgent_; }
  /// Whether this node needs a purge, and the horizon has moved far enough for one.
  bool is_sweep_due() const;
  /// Returns the time between two regular sweeps, which follows the share of tombstones.
  base::Millis sweep_pause() const;

  void on_sweep_began();
  void on_sweep_ended();

 private:
  std::uint64_t estimate_tombstones() const;
  bool is_crowded() const;
  bool find_urgency() const;

  NodeContext& node_;
  bool needs_purge_ = false;
  bool is_urgent_ = false;
  Stamp awaited_horizon_;
  std::uint64_t purge_goal_ = 0;  // Counters::purged after a useful sweep; 0 for a regular sweep.
  base::Millis rest_{0};          // It doubles with each urgent sweep that was of little use.
  base::SteadyTime rests_until_{};
};

}  // namespace kvferry::convergence
