#include "ring/topology/token.h"

#include <gtest/gtest.h>

#include "tests/unit/proxy/placement/placement_data.h"
#include "tests/unit/ring/topology/dynomite_token.h"

namespace kvferry::ring::token_test {
namespace {

TEST(Token, ReadsEveryTextAsDynomiteDoes) {
  const placement::Table table = placement::read_table("token-text.csv", "/data/ring/");
  ASSERT_GT(table.rows.size(), 30U);
  for (const auto& row : table.rows) {
    const Token token = read_token_as_dynomite(row[0]);
    const Token::Sign sign = row[1] == "0"   ? Token::Sign::Zero
                             : row[1] == "1" ? Token::Sign::Plus
                                             : Token::Sign::Minus;
    EXPECT_EQ(token, (Token{sign, static_cast<std::uint32_t>(placement::to_number(row[2]))}))
        << row[0];
  }
}

TEST(Token, IsRefusedUnlessItIsAPlainNumberOf32Bits) {
  EXPECT_EQ(parse_token("0"), (Token{Token::Sign::Zero, 0}));
  EXPECT_EQ(parse_token("1"), (Token{Token::Sign::Plus, 1}));
  EXPECT_EQ(parse_token("4294967295"), (Token{Token::Sign::Plus, 4294967295U}));
  for (const std::string_view text : {"", "4294967296", "99999999999999999999", "-5", "+5", "00",
                                      "007", " 7", "7 ", "12ab", "abc", "1.5", "0x10", "7,9"}) {
    EXPECT_FALSE(parse_token(text).has_value()) << text;
  }
}

TEST(Token, SortsTheTextZeroFirstAndNegativeOnesLast) {
  const Token zero = read_token_as_dynomite("0");
  const Token wrapped = read_token_as_dynomite("4294967296");
  const Token largest = read_token_as_dynomite("4294967295");
  const Token negative = read_token_as_dynomite("-5");
  EXPECT_LT(zero, wrapped);
  EXPECT_LT(wrapped, largest);
  EXPECT_LT(largest, negative);
}

}  // namespace
}  // namespace kvferry::ring::token_test
