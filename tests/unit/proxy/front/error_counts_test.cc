#include "proxy/front/error_counts.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

namespace kvferry::front::error_counts_test {
namespace {

std::map<std::string, std::uint64_t> all_of(const ErrorCounts& counts) {
  std::map<std::string, std::uint64_t> all;
  counts.for_each([&](std::string_view kind, std::uint64_t count) { all.emplace(kind, count); });
  return all;
}

TEST(ErrorCounts, TakesTheFirstWordForTheKind) {
  EXPECT_EQ(error_kind("-WRONGTYPE Operation against\r\n"), "WRONGTYPE");
  EXPECT_EQ(error_kind("-ERR\r\n"), "ERR");
  EXPECT_EQ(error_kind("!21\r\nSYNTAX invalid syntax\r\n"), "SYNTAX");
  EXPECT_EQ(error_kind("-user_script:1: oops\r\n"), "ERR");
  EXPECT_EQ(error_kind("- \r\n"), "ERR");
  EXPECT_EQ(error_kind("!5"), "ERR");
  EXPECT_EQ(error_kind("-" + std::string(40, 'A') + " x\r\n"),
            std::string(kErrorWordBytesMax, 'A'));
}

TEST(ErrorCounts, CountsEachKind) {
  ErrorCounts counts;
  for (const char* const reply : {"-ERR a\r\n", "-MOVED 1 x\r\n", "-ERR b\r\n"}) {
    counts.add(reply);
  }
  EXPECT_EQ(all_of(counts), (std::map<std::string, std::uint64_t>{{"ERR", 2}, {"MOVED", 1}}));
}

TEST(ErrorCounts, CountsWhatIsBeyondItsLimitTogether) {
  ErrorCounts counts;
  for (std::size_t i = 0; i < kErrorKindsMax + 10; ++i) {
    counts.add("-E" + std::to_string(i) + " x\r\n");
  }
  counts.add("-E0 x\r\n");
  const auto all = all_of(counts);
  EXPECT_EQ(all.size(), kErrorKindsMax);
  EXPECT_EQ(all.at("E0"), 2U);
  EXPECT_EQ(all.at(std::string(kOtherErrors)), 11U);
}

}  // namespace
}  // namespace kvferry::front::error_counts_test
