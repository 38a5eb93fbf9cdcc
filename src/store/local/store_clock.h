// StoreClock: the time of the embedded store.
//
// The clock starts at the Unix time and then follows the time since boot, which includes suspension
// and is never stepped. Setting the wall clock therefore changes only wall_offset().
//
// Threads: Any thread may read the time. Only one thread may call wall_offset().
#pragma once

#include <atomic>
#include <cstdint>

#include "core/base/clock.h"
#include "core/base/instant.h"

namespace kvferry::local {

/// Smaller differences between the clocks count as measuring error, so that an absolute expiry time
/// reads back exactly as it was set.
inline constexpr base::Millis kWallStepMin{50};

class StoreClock {
 public:
  /// The clocks of the system, which tests replace.
  struct Sources {
    base::Nanos (*wall)();
    base::Nanos (*since_boot)();
  };

  StoreClock() noexcept;
  explicit StoreClock(Sources sources) noexcept;

  std::int64_t now_ms() const noexcept;
  /// Returns the start of the current second.
  base::Instant now() const noexcept;
  /// Compares the clocks, and returns how far the wall clock has been stepped since the start.
  base::WallOffset wall_offset() noexcept;

  // For tests (`debugtime`).
  void shift(std::int64_t seconds) noexcept;
  void pause() noexcept;
  void resume() noexcept;

 private:
  static constexpr std::int64_t kRunning = -1;

  base::Nanos measure_boot_time() const noexcept;
  std::int64_t running_ms() const noexcept;

  const Sources sources_;
  const base::Nanos boot_time_;  // By the wall clock as it was at the start.
  base::Millis wall_ahead_{0};
  std::atomic<std::int64_t> shift_seconds_{0};
  std::atomic<std::int64_t> paused_at_ms_{kRunning};  // Without the shift.
};

}  // namespace kvferry::local
