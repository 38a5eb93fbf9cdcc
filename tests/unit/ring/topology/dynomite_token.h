// Reads a token as Netflix Dynomite 0.6 does, for the vectors that were recorded on its nodes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "ring/topology/token.h"

namespace kvferry::ring {

/// Dynomite parses the digits of a token in groups of this many, counted from the right.
inline constexpr std::size_t kGroupDigits = 10;
/// Dynomite multiplies the value so far by this factor, 9^9, before it adds the next group of
/// digits. Correct decimal parsing would use 10^10.
inline constexpr std::uint32_t kGroupFactor = 387'420'489U;

inline bool is_digit(char byte) noexcept {
  return byte >= '0' && byte <= '9';
}

/// Returns the value of up to ten decimal digits, modulo 2^32 like all arithmetic on tokens.
inline std::uint32_t read_group(std::string_view digits) noexcept {
  std::uint64_t number = 0;  // Ten decimal digits cannot overflow 64 bits.
  for (const char digit : digits) {
    number = number * 10 + static_cast<std::uint64_t>(digit - '0');
  }
  return static_cast<std::uint32_t>(number);
}

/// Returns the token that Dynomite derives from `text`, which may be any string.
inline Token read_token_as_dynomite(std::string_view text) noexcept {
  if (text == "0") {
    return {.sign = Token::Sign::Zero};
  }
  Token token;
  if (text.starts_with('-')) {
    token.sign = Token::Sign::Minus;
    text.remove_prefix(1);
  }
  if (!std::ranges::all_of(text, is_digit)) {
    return token;
  }
  std::size_t size = text.size() % kGroupDigits;
  size = size == 0 ? std::min(kGroupDigits, text.size()) : size;
  while (!text.empty()) {
    token.magnitude = token.magnitude * kGroupFactor + read_group(text.substr(0, size));
    text.remove_prefix(size);
    size = kGroupDigits;
  }
  return token;
}

}  // namespace kvferry::ring
