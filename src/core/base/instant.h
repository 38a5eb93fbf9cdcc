// Instants of the store's clock, and their relation to the times that clients send.
//
// The store never reads a clock; its callers pass `now`. Their clock starts at the Unix time and
// then runs steadily, so a step of the wall clock does not move any expiry. WallOffset converts the
// absolute times that clients and snapshots use.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <limits>

namespace kvferry::base {

inline constexpr std::int64_t kMillisPerSecond = 1000;

/// A time from 1970 until the year 2106, to the millisecond.
class Instant {
 public:
  constexpr Instant() = default;
  constexpr explicit Instant(std::uint32_t seconds) noexcept : Instant(seconds, 0) {}
  /// `millis` must be below 1000.
  constexpr Instant(std::uint32_t seconds, std::uint16_t millis) noexcept
      : bits_(std::uint64_t{seconds} << kMillisBits | millis) {}

  /// Returns the nearest instant that the store can keep. The result is never kNever.
  static constexpr Instant from_millis(std::int64_t total_ms) noexcept {
    constexpr std::int64_t kLastMs = std::numeric_limits<std::uint32_t>::max() * kMillisPerSecond;
    const std::int64_t kept_ms = std::clamp(total_ms, kMillisPerSecond, kLastMs);
    return {static_cast<std::uint32_t>(kept_ms / kMillisPerSecond),
            static_cast<std::uint16_t>(kept_ms % kMillisPerSecond)};
  }

  /// Returns the time as memcached clients see it: in seconds, rounded up.
  constexpr std::uint32_t get() const noexcept {
    return static_cast<std::uint32_t>((bits_ + kMillisMask) >> kMillisBits);
  }
  constexpr std::uint32_t seconds_part() const noexcept {
    return static_cast<std::uint32_t>(bits_ >> kMillisBits);
  }
  constexpr std::uint16_t millis_part() const noexcept {
    return static_cast<std::uint16_t>(bits_ & kMillisMask);
  }
  constexpr std::int64_t total_millis() const noexcept {
    return seconds_part() * kMillisPerSecond + millis_part();
  }

  friend constexpr auto operator<=>(const Instant&, const Instant&) = default;

 private:
  static constexpr unsigned kMillisBits = 16;
  static constexpr std::uint64_t kMillisMask = (std::uint64_t{1} << kMillisBits) - 1;

  std::uint64_t bits_ = 0;
};

/// An item with this exptime stays until it is evicted.
inline constexpr Instant kNever{0};
/// An exptime that has passed whatever the clock says.
inline constexpr Instant kLongAgo{1};

/// memcached takes an exptime of up to 30 days as relative to now, and a larger one as a Unix time.
inline constexpr std::int64_t kRelativeSecondsMax = std::int64_t{60} * 60 * 24 * 30;

/// How far the wall clock is ahead of the store's clock. It is 0 until the wall clock is stepped.
struct WallOffset {
  std::int64_t ahead_ms = 0;

  /// Both conversions keep kNever.
  constexpr Instant to_store(Instant wall) const noexcept {
    return wall == kNever ? kNever : Instant::from_millis(wall.total_millis() - ahead_ms);
  }
  constexpr Instant to_wall(Instant instant) const noexcept {
    return instant == kNever ? kNever : Instant::from_millis(instant.total_millis() + ahead_ms);
  }
};

/// Returns when an item expires. `exptime` has memcached's meaning: 0 is never, a negative number
/// is at once, and a positive one is a relative or an absolute time.
constexpr Instant instant_of_exptime(std::int64_t exptime, Instant now,
                                     WallOffset offset = {}) noexcept {
  if (exptime == 0) {
    return kNever;
  }
  if (exptime < 0) {
    return kLongAgo;
  }
  if (exptime <= kRelativeSecondsMax) {
    return Instant{now.get() + static_cast<std::uint32_t>(exptime)};
  }
  const Instant at = offset.to_store(Instant{static_cast<std::uint32_t>(exptime)});
  return at <= now ? kLongAgo : at;
}

/// Returns whether an item with `exptime` has expired at `now`.
constexpr bool has_passed(Instant exptime, Instant now) noexcept {
  return exptime != kNever && exptime <= now;
}

}  // namespace kvferry::base
