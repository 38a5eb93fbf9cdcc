// The syntax of ${NAME}. tests/system/operations/test_config_variables.py covers whole files.
#include "config/syntax/variables.h"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::config::variables_test {
namespace {

Expansion expand(std::string_view text, std::size_t bytes_max = 100) {
  const std::map<std::string, std::string_view> variables = {
      {"A", "one"}, {"b_2", "${A}"}, {"WORDS", "a b"}, {"LINE", "a\r"}, {"LATIN1", "\xe9"}};
  const auto look_up = [&variables](const std::string& name) {
    return variables.contains(name) ? variables.at(name) : std::string_view();
  };
  return expand_variables(text, look_up, bytes_max);
}

TEST(Variables, AreReplacedOnce) {
  EXPECT_EQ(expand("<${A}${A}>").text, "<oneone>");
  EXPECT_EQ(expand("${b_2}").text, "${A}");
}

TEST(Variables, TakeTheDefaultWhenUnset) {
  EXPECT_EQ(expand("${A:-x}").text, "one");
  EXPECT_EQ(expand("${NONE:-x :-y}}").text, "x :-y}");
  EXPECT_EQ(expand("a${NONE:-}b").text, "ab");
  EXPECT_EQ(expand("${NONE}").variable, "NONE");
}

TEST(Variables, LeaveOtherDollarSignsAlone) {
  EXPECT_EQ(expand("$A $$ {A} $").text, "$A $$ {A} $");
  EXPECT_EQ(expand("$${A} $$${A}").text, "${A} $${A}");
}

TEST(Variables, MustBeWellFormed) {
  for (const char* const text : {"${", "${A", "${}", "${1}", "${A-x}", "${A:=x}", "${A:-${A}}"}) {
    EXPECT_NE(expand(text).error.find("must begin"), std::string::npos) << text;
  }
}

TEST(Variables, MustHoldOnePrintableLine) {
  EXPECT_EQ(expand("${LINE}").variable, "LINE");
  EXPECT_EQ(expand("${LATIN1}").variable, "LATIN1");
}

TEST(Variables, HaveSpacesOnlyAsTheWholeValue) {
  EXPECT_EQ(expand("${WORDS}").text, "a b");
  EXPECT_EQ(expand(">${WORDS}").variable, "WORDS");
}

TEST(Variables, StopAtTheLimit) {
  EXPECT_EQ(expand("${A}${A}", 6).text, "oneone");
  EXPECT_FALSE(expand("${A}${A}", 5).error.empty());
}

}  // namespace
}  // namespace kvferry::config::variables_test
