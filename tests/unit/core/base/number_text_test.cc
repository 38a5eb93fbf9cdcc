#include "core/base/number_text.h"

#include <cstdint>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::base::number_text_test {
namespace {

TEST(NumberText, ParsesOnlyAWholeNumberInRange) {
  EXPECT_EQ(to_number<std::uint16_t>("065535"), 65535);
  EXPECT_EQ(to_number<int>("-7"), -7);
  EXPECT_EQ(to_number<double>("0.5"), 0.5);
  for (const std::string_view text : {"", "65536", "-1", "+1", " 1", "1 ", "0x1"}) {
    EXPECT_FALSE(to_number<std::uint16_t>(text).has_value()) << text;
  }
}

TEST(NumberText, ParsesInAnotherRadix) {
  unsigned number = 0;
  EXPECT_TRUE(read_number<8>("0777", number));
  EXPECT_EQ(number, 511U);
  EXPECT_FALSE(read_number<8>("8", number));
}

TEST(NumberText, LeadingNumberIgnoresTheRestAndDefaultsToZero) {
  EXPECT_EQ(leading_number("7.2.4"), 7U);
  EXPECT_EQ(leading_number("v7"), 0U);
  EXPECT_EQ(leading_number("18446744073709551616"), 0U);
}

TEST(NumberText, AppendsTheLargestNumber) {
  std::string out = "n=";
  append_number(out, UINT64_MAX);
  EXPECT_EQ(out, "n=18446744073709551615");
}

TEST(NumberText, ConvertsHexadecimalDigits) {
  EXPECT_EQ(to_hex(std::string_view("\x01\xfe")), "01fe");
  EXPECT_EQ(hex_value('9'), 9);
  EXPECT_EQ(hex_value('a'), 10);
  EXPECT_EQ(hex_value('F'), 15);
  for (const char byte : std::string_view("/:@G`g\xc1")) {
    EXPECT_EQ(hex_value(byte), -1) << byte;
  }
}

}  // namespace
}  // namespace kvferry::base::number_text_test
