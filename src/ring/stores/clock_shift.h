// ClockShift: how far a store's clock is ahead of the ring's.
// The ring's clock is this machine's Unix time plus a correction that aligns it with other nodes.
//
// Both clocks are given as a base: their Unix milliseconds minus those of this machine's steady
// clock. The shift is 0 while they agree, and otherwise changes rarely and by whole seconds.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "core/base/clock.h"

namespace kvferry::convergence {

/// Clocks that differ by no more than this, beyond the error of the reading, count as equal.
inline constexpr base::Millis kClockTolerance{1'000};

/// Returns one lead for a pool, given how far each server's clock is ahead of this machine's. It
/// adds the largest lead to the largest lag, so that it jumps only if a server's clock does. For
/// the same reason it is unknown until every server has been measured.
std::optional<std::int64_t> lead_of_pool(std::span<const std::optional<std::int64_t>> leads_ms);

class ClockShift {
 public:
  struct Reading {
    std::int64_t base_ms = 0;
    base::Millis error{0};
  };

  /// The first reading counts at once. A later change needs two in a row, because the ring's clock
  /// is wrong for a moment after this machine's clock has jumped.
  void on_store_reading(const Reading& reading, std::int64_t ring_base_ms) noexcept;
  /// Recomputes the shift at once from the last reading, after the ring's clock has changed.
  void on_ring_corrected(std::int64_t ring_base_ms) noexcept;
  /// The next reading may come from another process, and is a first one again.
  void on_reconnected() noexcept { last_.reset(); }

  std::int64_t seconds() const noexcept { return seconds_; }

 private:
  std::int64_t seconds_for(const Reading& reading, std::int64_t ring_base_ms) const noexcept;

  std::optional<Reading> last_;
  std::int64_t seconds_ = 0;
  bool is_in_doubt_ = false;  // The last reading called for another shift.
};

}  // namespace kvferry::convergence
