// Compares command names and options without regard to ASCII letter case.
//
// Threads: pure.
#pragma once

#include <algorithm>
#include <string_view>

namespace kvferry::resp {

inline char small_letter(char byte) noexcept {
  return byte >= 'A' && byte <= 'Z' ? static_cast<char>(byte | 0x20) : byte;
}

/// Returns whether `text` equals `lower` in any letter case. `lower` must be in lower case.
inline bool is_word(std::string_view text, std::string_view lower) noexcept {
  return std::ranges::equal(text, lower,
                            [](char byte, char wanted) { return small_letter(byte) == wanted; });
}

}  // namespace kvferry::resp
