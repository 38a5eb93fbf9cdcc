// Exptimes as Redis writes them, and as the store keeps them.
//
// Units:     Times are Unix times of the wall clock, in milliseconds.
// Source:    redis.io, EXPIRE, SET; redis-server 7.0.
// Threads:   pure functions.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/instant.h"

namespace kvferry::local {

/// How a command counts.
struct ExpiryForm {
  bool is_in_seconds = true;
  bool is_relative = true;
};

enum class ExpiryError : std::uint8_t {
  None,
  NoInteger,
  OutOfRange,  // Invalid as an exptime.
};

struct Expiry {
  ExpiryError error = ExpiryError::None;
  std::int64_t at_ms = 0;
};

/// Reads `text` as `form` says. `is_past_good`: what lies in the past, which EXPIRE takes and SET
/// does not.
Expiry read_expiry(std::string_view text, ExpiryForm form, bool is_past_good, std::int64_t now_ms);

/// Converts a time of the wall clock to the store's clock, and back.
inline base::Instant instant_of(std::int64_t at_ms, base::WallOffset offset) noexcept {
  return offset.to_store(base::Instant::from_millis(at_ms));
}
inline std::int64_t milliseconds_of(base::Instant instant, base::WallOffset offset) noexcept {
  return offset.to_wall(instant).total_millis();
}

}  // namespace kvferry::local
