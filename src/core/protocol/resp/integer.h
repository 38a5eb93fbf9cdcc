// Parses decimal integers as redis-server does: signed 64-bit values without leading zeros, spaces
// or a plus sign.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>
#include <system_error>

namespace kvferry::resp {

/// Returns false unless all of `text` is such an integer.
/// A failure may still change `number`.
inline bool read_integer(std::string_view text, std::int64_t& number) noexcept {
  const std::string_view digits = text.starts_with('-') ? text.substr(1) : text;
  if (digits.starts_with('0') && text != "0") {
    return false;
  }
  const char* const end = text.data() + text.size();
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the end goes with it.
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc{} && stop == end;
}

}  // namespace kvferry::resp
