#include "core/acl/denial_log.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::acl::denial_log_test {
namespace {

DeniedUse use(std::string object) {
  return {.reason = "key",
          .context = "toplevel",
          .object = std::move(object),
          .user = "bob",
          .client = "id=1"};
}

TEST(DenialLog, CountsEqualOnesWithinAMinute) {
  DenialLog log;
  base::SteadyTime now{base::Seconds(1000)};
  log.add(use("a"), now);
  log.add(use("b"), now);
  now += kLogGroupingTime;
  log.add(use("a"), now);
  auto entries = log.list(10);
  ASSERT_EQ(entries.size(), 2U);
  EXPECT_EQ(entries[0].use.object, "a") << "the newest comes first";
  EXPECT_EQ(entries[0].count, 2U);
  EXPECT_EQ(entries[0].last, now);
  EXPECT_EQ(entries[1].count, 1U);
  now += kLogGroupingTime + base::Millis(1);
  log.add(use("a"), now);
  entries = log.list(10);
  ASSERT_EQ(entries.size(), 3U);
  EXPECT_EQ(entries[0].count, 1U);
  EXPECT_EQ(log.list(1).size(), 1U);
  log.clear();
  EXPECT_TRUE(log.list(10).empty());
}

TEST(DenialLog, ForgetsTheOldest) {
  DenialLog log;
  for (std::size_t i = 0; i <= kLogEntriesMax; ++i) {
    log.add(use(std::to_string(i)), base::SteadyTime{});
  }
  const auto entries = log.list(1000);
  ASSERT_EQ(entries.size(), kLogEntriesMax);
  EXPECT_EQ(entries.back().use.object, "1");
}

}  // namespace
}  // namespace kvferry::acl::denial_log_test
