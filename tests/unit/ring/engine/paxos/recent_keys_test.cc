#include "ring/engine/paxos/recent_keys.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::convergence::recent_keys_test {
namespace {

TEST(RecentKeys, ForgetsAnEntryAfterAgingTwice) {
  RecentKeys<int> keys;
  keys.put("a", 1);
  keys.age();
  ASSERT_NE(keys.find("a"), nullptr);
  keys.age();
  EXPECT_EQ(keys.find("a"), nullptr);
}

TEST(RecentKeys, FindsTheLatestValueAndErasesAllOfThem) {
  RecentKeys<int> keys;
  keys.put("a", 1);
  keys.age();
  keys.put("a", 2);
  EXPECT_EQ(*keys.find("a"), 2);
  keys.erase("a");
  EXPECT_EQ(keys.find("a"), nullptr);
}

TEST(RecentKeys, HoldsAtMostTwoFullGenerations) {
  RecentKeys<int> keys;
  for (std::size_t i = 0; i < 2 * kRecentKeysMax; ++i) {
    keys.put(std::to_string(i), 0);
  }
  EXPECT_NE(keys.find("0"), nullptr);
  keys.put("one more", 0);
  EXPECT_EQ(keys.find("0"), nullptr);
}

}  // namespace
}  // namespace kvferry::convergence::recent_keys_test
