#include "ring/engine/repair/retry_timer.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::retry_timer_test {
namespace {

TEST(RetryTimer, DoublesItsDelayUpToTheLimitUntilItIsReset) {
  const base::SteadyTime now{base::Seconds(1)};
  RetryTimer timer;
  EXPECT_TRUE(timer.is_due(now));
  EXPECT_EQ(timer.on_failure(now), RetryTimer::kDelayMin);
  EXPECT_FALSE(timer.is_due(now + RetryTimer::kDelayMin - base::Millis(1)));
  EXPECT_TRUE(timer.is_due(now + RetryTimer::kDelayMin));
  EXPECT_EQ(timer.on_failure(now), 2 * RetryTimer::kDelayMin);
  for (int i = 0; i < 100; ++i) {
    timer.on_failure(now);
  }
  EXPECT_EQ(timer.on_failure(now), RetryTimer::kDelayMax);
  timer.reset();
  EXPECT_TRUE(timer.is_due(now));
  EXPECT_EQ(timer.on_failure(now), RetryTimer::kDelayMin);
}

}  // namespace
}  // namespace kvferry::convergence::retry_timer_test
