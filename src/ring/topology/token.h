// Token: a place on the ring. Nodes claim tokens, keys hash to them.
//
// A configuration may name 0 to 4294967295. Nodes of Netflix Dynomite take any text, and what they
// make of it decides where keys are in a ring that has such texts; read_token_as_dynomite() follows
// them, so that a ring can be understood before it is mended.
//
//   order   Zero (only the text "0")  <  Plus 0 ... Plus 4294967295  <  Minus 0 ...
//
// The sign comes first, and a negative one counts as the largest: its bits are compared as those of
// a number without a sign. Keys always hash to Plus.
// Source:    observed on running nodes of Netflix Dynomite 0.6 (tests/data/ring/token-text.csv).
// Threads:   values and pure functions.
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

/// The token that a configuration or a user names: decimal digits without a sign, blanks or leading
/// zeros, up to 4294967295. Nothing for any other text.
std::optional<Token> parse_token(std::string_view text) noexcept;

/// What a node of Netflix Dynomite makes of `text`, whatever that is.
Token read_token_as_dynomite(std::string_view text) noexcept;

}  // namespace kvferry::ring
