// These functions convert between the expiry arguments of Redis and the store's expiry times.
//
// Units:     Times are Unix times of the wall clock, in milliseconds.
// Source:    redis.io, EXPIRE, SET; redis-server 7.0.
// Threads:   The functions are pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/instant.h"
#include "core/protocol/redis_commands/set_options.h"

namespace kvferry::local {

using redis::ExpiryForm;

enum class ExpiryError : std::uint8_t {
  None,
  NoInteger,
  OutOfRange,  // Not a valid expiry time.
};

struct Expiry {
  ExpiryError error = ExpiryError::None;
  std::int64_t at_ms = 0;
};

/// Parses `text` into an absolute time. `is_past_good` accepts a time in the past, as EXPIRE does
/// and SET does not.
/// The result's `at_ms` is valid only if its `error` is None.
Expiry read_expiry(std::string_view text, ExpiryForm form, bool is_past_good, std::int64_t now_ms);

/// Converts a time of the wall clock to the store's clock, and back.
inline base::Instant instant_of(std::int64_t at_ms, base::WallOffset offset) noexcept {
  return offset.to_store(base::Instant::from_millis(at_ms));
}
inline std::int64_t milliseconds_of(base::Instant instant, base::WallOffset offset) noexcept {
  return offset.to_wall(instant).total_millis();
}

}  // namespace kvferry::local
