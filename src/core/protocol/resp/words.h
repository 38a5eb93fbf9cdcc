// Compares command names and options without regard to ASCII letter case.
//
// Threads: pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <span>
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

inline bool is_among(std::string_view word,
                     std::initializer_list<std::string_view> names) noexcept {
  return std::ranges::any_of(names, [word](auto name) { return is_word(word, name); });
}

/// Returns the index of the first word from `begin` on that equals one of `names`, ignoring case.
/// Returns words.size() if there is none.
inline std::size_t index_among(std::span<const std::string_view> words, std::size_t begin,
                               std::initializer_list<std::string_view> names) noexcept {
  while (begin < words.size() && !is_among(words[begin], names)) {
    ++begin;
  }
  return std::min(begin, words.size());
}

inline bool has_among(std::span<const std::string_view> words, std::size_t begin,
                      std::initializer_list<std::string_view> names) noexcept {
  return index_among(words, begin, names) < words.size();
}

}  // namespace kvferry::resp
