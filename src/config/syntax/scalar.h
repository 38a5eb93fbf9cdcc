// Converts the text of scalars into values, and back. YAML's own typing is never used
// (docs/reference/configuration.md, "Values").
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvferry::config {

/// A decimal integer, or the reason why the text is not one.
struct WholeNumber {
  enum class State : std::uint8_t { Good, NotNumber, TooLarge };

  State state = State::NotNumber;
  std::int64_t value = 0;
};

/// Parses digits with an optional minus sign.
WholeNumber parse_whole(std::string_view text) noexcept;

/// Parses "true" or "false", also capitalised or in capitals, as in YAML 1.2.
std::optional<bool> parse_bool(std::string_view text) noexcept;

/// Returns the microseconds of a duration such as "200us", "0.5s", "5 min" or "1h30m".
WholeNumber parse_micros(std::string_view text) noexcept;

/// Returns the milliseconds of such a duration, rounded up. A bare number other than 0 needs
/// `unit_required` false.
WholeNumber parse_millis(std::string_view text, bool unit_required) noexcept;

/// Returns the bytes of a size such as "65536", "16kb", "512M", "1Gi" or "1.5 GiB". Every unit is
/// a power of 1024.
WholeNumber parse_bytes(std::string_view text) noexcept;
/// Does the same where a bare number counts in another unit, as in memcached's `-m 64`.
WholeNumber parse_bytes(std::string_view text, std::int64_t bare_unit_bytes) noexcept;
/// Reads a size as Redis does, for which "1g" is 1,000,000,000 bytes and "1gb" is 2^30.
WholeNumber parse_redis_bytes(std::string_view text) noexcept;

/// Returns true for words such as "false", "off" and "null", with which people try to switch a
/// key that takes a path or a password.
bool is_switch_word(std::string_view text) noexcept;

/// Returns the shortest text that parse_millis(..., true) reads as `millis`.
std::string millis_text(std::int64_t millis);

/// Returns the shortest text that parse_bytes() reads as `bytes`.
std::string bytes_text(std::uint64_t bytes);

}  // namespace kvferry::config
