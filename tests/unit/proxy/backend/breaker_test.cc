#include "proxy/backend/breaker.h"

#include <gtest/gtest.h>

namespace kvferry::backend::breaker_test {
namespace {

class BreakerTest : public testing::Test {
 protected:
  BreakerTest() { breaker_.tick(0, 0); }

  /// A second with so many calls, of which so many fail.
  void second(std::uint64_t calls, std::uint64_t failures) {
    breaker_.tick(calls_ += calls, failures_ += failures);
  }
  /// How many of so many calls may pass.
  int pass(int calls) {
    int passed = 0;
    for (int i = 0; i < calls; ++i) {
      passed += breaker_.admit() ? 1 : 0;
    }
    return passed;
  }

  Breaker breaker_;
  std::uint64_t calls_ = 0;
  std::uint64_t failures_ = 0;
};

TEST_F(BreakerTest, OpensWhenMostOfManyCallsFail) {
  second(100, 50);
  EXPECT_TRUE(breaker_.is_closed()) << "a half is not most";
  second(100, 60);
  EXPECT_FALSE(breaker_.is_closed());
  EXPECT_EQ(pass(1000), 500 + 1);
}

TEST_F(BreakerTest, FewCallsProveNothing) {
  second(10, 10);
  second(9, 9);
  EXPECT_TRUE(breaker_.is_closed());
  second(1, 1);
  EXPECT_FALSE(breaker_.is_closed());
}

TEST_F(BreakerTest, LooksAtTheLastSeconds) {
  second(100, 0);
  for (int i = 0; i < 10; ++i) {
    second(0, 0);
  }
  second(20, 11);
  EXPECT_FALSE(breaker_.is_closed()) << "what was long ago does not count";
}

TEST_F(BreakerTest, HalvesDownToOneCallASecondAndGrowsBack) {
  second(100, 100);
  for (int i = 0; i < 30; ++i) {
    second(100, 100);
  }
  EXPECT_EQ(pass(1000), 1);
  second(1, 0);
  EXPECT_EQ(pass(1000), 1);
  int seconds = 0;
  while (!breaker_.is_closed()) {
    second(1, 0);
    ++seconds;
  }
  EXPECT_EQ(seconds, static_cast<int>(Breaker::kHalvingsMax) - 1);
  second(1, 0);
  EXPECT_TRUE(breaker_.is_closed()) << "old failures are forgotten";
}

TEST_F(BreakerTest, AQuietSecondIsAGoodOne) {
  second(100, 100);
  EXPECT_FALSE(breaker_.is_closed());
  second(0, 0);
  EXPECT_TRUE(breaker_.is_closed());
}

TEST(BreakerBegin, WhatWasCountedBeforeIsNotLookedAt) {
  Breaker breaker;
  breaker.tick(1000, 1000);
  EXPECT_TRUE(breaker.is_closed());
}

}  // namespace
}  // namespace kvferry::backend::breaker_test
