// A Token is a position on the ring. Nodes claim tokens, and keys hash to them.
//
// A configuration may give a token from 0 to 4294967295. Netflix Dynomite accepts any text as a
// token, so its tokens also have a sign. Tokens sort in this order:
//
//   order   Zero (only the text "0")  <  Plus 0 ... Plus 4294967295  <  Minus 0 ...
//
// The sign is compared first. Dynomite compares the sign as an unsigned number, so Minus sorts
// last. A key always hashes to a token with the sign Plus.
//
// Source: The signs were observed on running nodes of Netflix Dynomite 0.6
//         (tests/data/ring/token-text.csv).
// Threads: The values and functions have no shared state, so any thread may use them.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::ring {

struct Token {
  /// The enumerators are in the order in which Dynomite sorts tokens, so a negative token comes
  /// last.
  enum class Sign : std::uint8_t { Zero, Plus, Minus };

  Sign sign = Sign::Plus;
  std::uint32_t magnitude = 0;

  friend auto operator<=>(const Token&, const Token&) = default;
};

/// Parses a decimal number up to 4294967295 without a sign, spaces or leading zeros. Returns
/// nothing for any other text.
std::optional<Token> parse_token(std::string_view text) noexcept;

}  // namespace kvferry::ring
