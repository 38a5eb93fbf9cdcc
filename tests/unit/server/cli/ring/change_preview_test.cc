#include "server/cli/ring/change_preview.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::cli::change_preview_test {
namespace {

using Kind = convergence::OperatorCommand::Kind;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(ChangePreview, WarnsOnlyOfTheFirstSecondNodeInARack) {
  convergence::Report report{.members = {{.name = "d/a/1"}, {.name = "d/b/1"}}};
  const auto adding = [&](const std::string& rack, std::uint32_t token) {
    return change_preview_text({.kind = Kind::Add, .seed = {"d", rack, {{.magnitude = token}}}},
                               report);
  };
  EXPECT_THAT(adding("a", 2), HasSubstr(kFirstSplitWarning));
  EXPECT_EQ(adding("a", 1), "") << "a replacement";
  EXPECT_EQ(adding("c", 2), "") << "a further rack";
  report.members.push_back({.name = "d/b/2"});
  EXPECT_EQ(adding("a", 2), "");
  report.members.back().condition = convergence::Condition::Left;
  EXPECT_THAT(adding("a", 2), HasSubstr(kFirstSplitWarning));
}

TEST(ChangePreview, ShowsTheSharesAfterALeaveIfTheReportHasTheTokens) {
  convergence::Report report{
      .name = "d/a/0",
      .members = {{.name = "d/a/0"}, {.name = "d/a/1", .tokens = "1,8191"}, {.name = "d/b/0"}}};
  EXPECT_EQ(change_preview_text({.kind = Kind::Leave}, report), "");
  report.token_max = ring::largest_place(ring::KeyHash::Crc32);
  EXPECT_THAT(change_preview_text({.kind = Kind::Leave}, report),
              ContainsRegex("d/a/1 +25.0 % +100.0 %\nd/a/0 +75.0 % +0.0 %\n$"));
  report.name = "d/b/0";
  EXPECT_EQ(change_preview_text({.kind = Kind::Leave}, report), "");
}

}  // namespace
}  // namespace kvferry::cli::change_preview_test
