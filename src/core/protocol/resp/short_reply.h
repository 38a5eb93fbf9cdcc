// The fast path of ReplyScanner: measures short lines, bulk strings and heads of aggregates that
// have arrived whole. Most replies consist of them, and one stateless pass is several times as
// fast.
//
// Threads:   pure functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace kvferry::resp {

/// Lines and lengths above these are left to the scanner.
inline constexpr std::size_t kShortLineBytesMax = 256;
inline constexpr std::size_t kShortDigitsMax = 6;

inline bool has_line_end_at(std::string_view bytes, std::size_t at) noexcept {
  return at + 2 <= bytes.size() && std::memcmp(bytes.data() + at, "\r\n", 2) == 0;
}

/// Reads the number of a line such as "$12\r\n" and returns the size of the line, or 0. It does not
/// look at the type.
inline std::size_t short_head_size(std::string_view bytes, std::size_t& number) noexcept {
  const std::size_t end = std::min(bytes.size(), kShortDigitsMax + 1);
  std::size_t at = 1;
  number = 0;
  while (at < end && bytes[at] >= '0' && bytes[at] <= '9') {
    number = number * 10 + static_cast<std::size_t>(bytes[at] - '0');
    ++at;
  }
  const bool is_number = at == 2 || (at > 2 && bytes[1] != '0');
  return is_number && has_line_end_at(bytes, at) ? at + 2 : 0;
}

/// Returns the size of the reply at the start of `bytes`, which must not be empty, if it is short
/// and complete. Otherwise it returns 0, and the caller uses a ReplyScanner. The two always agree.
std::size_t short_reply_size(std::string_view bytes) noexcept;

struct ShortHead {
  std::size_t size_bytes = 0;       // 0: the head is incomplete, malformed or of another type.
  std::uint32_t element_count = 0;  // A map has two for each pair.
};

/// Reads the head of the array, set or map that `bytes` begin with. They must not be empty.
ShortHead short_aggregate_head(std::string_view bytes) noexcept;

struct ShortElements {
  std::size_t size_bytes = 0;
  std::int64_t elements_left = 0;
  std::uint32_t null_count = 0;
};

/// Passes over the short and complete elements that `bytes` begin with, until none of
/// `elements_left` remains. A nested aggregate adds its own elements to that number.
ShortElements skip_short_elements(std::string_view bytes, std::int64_t elements_left) noexcept;

}  // namespace kvferry::resp
