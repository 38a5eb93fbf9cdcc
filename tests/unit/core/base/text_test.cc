#include "core/base/text.h"

#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::base::text_test {
namespace {

TEST(Text, ChangesTheCaseOfAsciiLettersOnly) {
  EXPECT_EQ(lower_case("@AZ[\xc4"), "@az[\xc4");
  EXPECT_EQ(upper_case("`az{\xe4"), "`AZ{\xe4");
  EXPECT_TRUE(equals_any_case("Host", "hOST"));
  EXPECT_FALSE(equals_any_case("Host", "hosts"));
}

TEST(Text, TrimsBothEnds) {
  EXPECT_EQ(trim("\t a b\r\n"), "a b");
  EXPECT_EQ(trim(" a\n", " \t"), "a\n");
  EXPECT_EQ(trim("  "), "");
}

TEST(Text, TakesPartsUpToAMark) {
  std::string_view rest = "a; ; b";
  EXPECT_EQ(take_until(rest, "; "), "a");
  EXPECT_EQ(take_until(rest, "; "), "");
  EXPECT_EQ(take_until(rest, "; "), "b");
  EXPECT_EQ(rest, "");
}

TEST(Text, SplitsWordsAtSpacesButNotAtTabs) {
  EXPECT_EQ(split_words("  a  b\tc "), (std::vector<std::string_view>{"a", "b\tc"}));
}

}  // namespace
}  // namespace kvferry::base::text_test
