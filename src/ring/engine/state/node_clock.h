// NodeClock: the node's time of day, checked against its peers, and the stamps that follow it.
// A stamp is a logical timestamp that orders writes.
//
// A wrong clock cannot lose a write, but it shifts expiry times. So the node follows the median of
// all clocks when its own is far off.
//
// Threads: one.
// Lifetime: The Environment must outlive the clock.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/environment.h"
#include "ring/model/hybrid_clock.h"

namespace kvferry::convergence {

inline constexpr base::Millis kClockSkewMax{1'000};

/// Returns the ring's time for a thread that has only a copy of NodeClock::anchor_ms(). The wall
/// clock is more precise, but it may have been stepped since its correction was computed.
std::int64_t ring_unix_ms(std::int64_t corrected_wall_ms, base::SteadyTime now,
                          std::optional<std::int64_t> anchor_ms);

class NodeClock {
 public:
  explicit NodeClock(Environment& environment);

  /// Returns a stamp that exceeds the earlier ones, and those that observe() has accepted.
  Stamp next() { return stamps_.next(anchor_ms_ ? unix_ms() : 0); }
  void observe(const Stamp& stamp) { stamps_.observe(stamp); }
  std::int64_t unix_ms() const { return steady_ms() + base_ms_; }

  /// Returns a wall clock's reading minus the steady clock's, which is constant until it jumps.
  std::int64_t base_of(std::int64_t wall_ms) const { return wall_ms - steady_ms(); }
  /// Compares the machine's clock with the base_of() of the peers' clocks. Before the first call,
  /// stamps do not follow the wall clock.
  void check(std::vector<std::int64_t> bases_ms);
  /// Keeps stamps that are ahead of the wall clock moving. It runs once a second.
  void tick();
  /// What check() adds to the machine's clock.
  std::int64_t correction_ms() const noexcept { return correction_ms_; }
  /// Roughly unix_ms() minus the steady clock, once check() has run. It seldom changes.
  std::optional<std::int64_t> anchor_ms() const noexcept { return anchor_ms_; }

 private:
  std::int64_t steady_ms() const;

  Environment& environment_;
  HybridClock stamps_;
  std::int64_t base_ms_;
  std::int64_t correction_ms_ = 0;
  std::int64_t ticked_at_ms_;  // By the steady clock.
  Stamp ticked_stamp_;
  std::optional<std::int64_t> anchor_ms_;
};

}  // namespace kvferry::convergence
