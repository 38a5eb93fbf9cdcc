// The fast path of ReplyScanner: measures a reply that is one line, one bulk string or a flat array
// of them. Most replies have such a shape, and one stateless pass is several times as fast.
//
// Threads:   pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvferry::resp {

/// Lines and lengths above these are left to the scanner.
inline constexpr std::size_t kShortLineBytesMax = 256;
inline constexpr std::size_t kShortDigitsMax = 6;

/// Returns the size of the reply at the start of `bytes`, which must not be empty, if it is short
/// and complete. Otherwise it returns 0, and the caller uses a ReplyScanner. The two always agree.
std::size_t short_reply_size(std::string_view bytes) noexcept;

struct ShortArray {
  std::size_t size_bytes = 0;  // 0: the array is incomplete, malformed or not flat.
  std::uint32_t element_count = 0;
  std::uint32_t null_count = 0;
};

/// Measures the array that `bytes` begin with, if short_reply_size() finds each of its elements.
/// It does not check the type byte, so the caller must have seen that an array begins there.
ShortArray find_short_array(std::string_view bytes) noexcept;

}  // namespace kvferry::resp
