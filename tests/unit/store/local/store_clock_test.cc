#include "store/local/store_clock.h"

#include <chrono>

#include <gtest/gtest.h>

namespace kvferry::local::store_clock_test {
namespace {

constexpr std::int64_t kStartMs = 1'800'000'000'250;

class StoreClockTest : public testing::Test {
 protected:
  StoreClockTest() {
    wall = base::Millis(kStartMs);
    since_boot = base::Seconds(77);
  }

  static StoreClock::Sources sources() {
    return {.wall = [] { return wall; }, .since_boot = [] { return since_boot; }};
  }
  static void pass(base::Millis time) {
    wall += time;
    since_boot += time;
  }

  static inline base::Nanos wall;
  static inline base::Nanos since_boot;
};

TEST_F(StoreClockTest, StartsAtTheUnixTime) {
  StoreClock clock(sources());
  EXPECT_EQ(clock.now_ms(), kStartMs);
  pass(base::Millis(1700));
  EXPECT_EQ(clock.now_ms(), kStartMs + 1700);
  EXPECT_EQ(clock.now(), base::Instant{1'800'000'001});
  EXPECT_EQ(clock.wall_offset().ahead_ms, 0);
}

TEST_F(StoreClockTest, AStepOfTheWallClockChangesOnlyTheOffset) {
  StoreClock clock(sources());
  wall += std::chrono::hours(1);
  EXPECT_EQ(clock.now_ms(), kStartMs);
  EXPECT_EQ(clock.wall_offset().ahead_ms, 3'600'000);
  wall -= std::chrono::hours(2);
  EXPECT_EQ(clock.now_ms(), kStartMs);
  EXPECT_EQ(clock.wall_offset().ahead_ms, -3'600'000);
}

TEST_F(StoreClockTest, SmallDifferencesCountOnceTheyAddUp) {
  StoreClock clock(sources());
  wall += kWallStepMin - base::Millis(1);
  EXPECT_EQ(clock.wall_offset().ahead_ms, 0);
  wall += base::Millis(1);
  EXPECT_EQ(clock.wall_offset().ahead_ms, kWallStepMin.count());
}

}  // namespace
}  // namespace kvferry::local::store_clock_test
