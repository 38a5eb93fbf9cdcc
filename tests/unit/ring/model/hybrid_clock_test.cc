#include "ring/model/hybrid_clock.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::hybrid_clock_test {
namespace {

TEST(HybridClock, FollowsTheWallClock) {
  HybridClock clock(7);
  EXPECT_EQ(clock.next(1000), (Stamp{Stamp::at(1000).time, 7}));
  EXPECT_EQ(clock.next(2000), (Stamp{Stamp::at(2000).time, 7}));
}

TEST(HybridClock, CountsWhileTheWallClockStandsOrGoesBack) {
  HybridClock clock(7);
  const Stamp first = clock.next(1000);
  EXPECT_EQ(clock.next(1000).time, first.time + 1);
  EXPECT_EQ(clock.next(5).time, first.time + 2);
}

TEST(HybridClock, CarriesAFullCounterIntoTheMilliseconds) {
  HybridClock clock(7);
  clock.observe({.time = Stamp::at(1001).time - 1});
  const Stamp carried = clock.next(1000);
  EXPECT_EQ(carried.unix_ms(), 1001);
  EXPECT_GT(clock.next(1001), carried);
}

TEST(HybridClock, ExceedsEveryObservedStamp) {
  HybridClock clock(0);
  const Stamp ahead{.time = Stamp::at(9000).time, .origin = UINT32_MAX};
  clock.observe(ahead);
  clock.observe(Stamp::at(1));
  EXPECT_GT(clock.next(1000), ahead);
}

TEST(HybridClock, NeverIssuesTheZeroStamp) {
  EXPECT_FALSE(HybridClock(0).next(0).is_zero());
  EXPECT_FALSE(HybridClock(0).next(-1).is_zero());
}

TEST(HybridClock, IgnoresStampsThatCouldMakeItWrapAround) {
  constexpr std::uint64_t kHighest = std::uint64_t{1} << 62;
  HybridClock clock(7);
  clock.observe({.time = UINT64_MAX});
  clock.observe({.time = kHighest + 1});
  EXPECT_EQ(clock.next(1000).unix_ms(), 1000);
  clock.observe({.time = kHighest});
  EXPECT_EQ(clock.next(1000).time, kHighest + 1);
}

}  // namespace
}  // namespace kvferry::convergence::hybrid_clock_test
