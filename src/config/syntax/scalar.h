// Converts the text of scalars into values, and back. YAML's own typing is never used
// (docs/configuration.md, "Values").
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

/// Returns the milliseconds of "400ms", "2s", "5m" or "1h". A bare number needs `unit_required`
/// false.
WholeNumber parse_millis(std::string_view text, bool unit_required) noexcept;

/// Returns the bytes of "65536", "16kb", "16mb" or "2gb". Units are powers of 1024, in either case.
WholeNumber parse_bytes(std::string_view text) noexcept;

/// Returns the shortest text that parse_millis(..., true) reads as `millis`.
std::string millis_text(std::int64_t millis);

/// Returns the shortest text that parse_bytes() reads as `bytes`.
std::string bytes_text(std::uint64_t bytes);

}  // namespace kvferry::config
