// The size of a reply that is one line, one bulk string or a flat array of them, found in one pass
// without state. Most replies have such a shape, and this is several times as fast as a state
// machine.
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

/// Size of the reply that `bytes`, which are not empty, begin with, when it is short and whole;
/// 0: ask a ReplyScanner, which agrees wherever this finds one.
std::size_t short_reply_size(std::string_view bytes) noexcept;

struct ShortArray {
  std::size_t size_bytes = 0;  // 0: the array is incomplete, malformed or not flat.
  std::uint32_t element_count = 0;
  std::uint32_t null_count = 0;
};

/// Measures the array that `bytes` begin with, if short_reply_size() finds each of its elements.
ShortArray find_short_array(std::string_view bytes) noexcept;

}  // namespace kvferry::resp
