// A Token is a position on the ring. Nodes claim tokens, and keys hash to them.
//
// A configuration may give 0 to 4294967295. Netflix Dynomite accepts any text as a token, and the
// way it parses that text decides where keys are stored. read_token_as_dynomite() reproduces the
// parsing, so that an operator can inspect such a ring before correcting it.
//
//   order   Zero (only the text "0")  <  Plus 0 ... Plus 4294967295  <  Minus 0 ...
//
// The sign is compared first. Dynomite compares it as an unsigned number, so Minus sorts last. Keys
// always hash to Plus.
//
// Source: observed on running nodes of Netflix Dynomite 0.6 (tests/data/ring/token-text.csv).
// Threads: values and pure functions.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::ring {

struct Token {
  /// In the order in which tokens are sorted.
  enum class Sign : std::uint8_t { Zero, Plus, Minus };

  Sign sign = Sign::Plus;
  std::uint32_t magnitude = 0;

  friend auto operator<=>(const Token&, const Token&) = default;
};

/// Parses a decimal number up to 4294967295 without a sign, spaces or leading zeros. Returns
/// nothing for any other text.
std::optional<Token> parse_token(std::string_view text) noexcept;

/// Returns the token that Netflix Dynomite derives from `text`, which may be any string.
Token read_token_as_dynomite(std::string_view text) noexcept;

}  // namespace kvferry::ring
