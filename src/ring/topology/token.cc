#include "ring/topology/token.h"

#include "core/base/number_text.h"

namespace kvferry::ring {

std::optional<Token> parse_token(std::string_view text) noexcept {
  std::uint32_t magnitude = 0;
  if (!base::read_number(text, magnitude) || (text.front() == '0' && text.size() > 1)) {
    return std::nullopt;
  }
  return Token{.sign = magnitude == 0 ? Token::Sign::Zero : Token::Sign::Plus,
               .magnitude = magnitude};
}

}  // namespace kvferry::ring
