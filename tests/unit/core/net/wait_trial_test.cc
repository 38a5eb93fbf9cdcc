#include "core/net/wait_trial.h"

#include <gtest/gtest.h>

namespace kvferry::net::wait_trial_test {
namespace {

/// A load, as the work of one window without and with waiting.
struct Load {
  std::uint64_t plain = 0;
  std::uint64_t waiting = 0;
  base::Millis cpu_time{9};
  bool has_queue = false;  // Batcher waits unless a trial overrides it.
};

class WaitTrialTest : public testing::Test {
 protected:
  /// Returns in how many of `windows` the loop has waited.
  int run(Load load, int windows) {
    int waited = 0;
    for (int window = 0; window < windows; ++window) {
      const std::optional<base::Micros> tried = trial_.interval();
      totals_.is_waiting = tried ? tried->count() != 0 : load.has_queue;
      waited += totals_.is_waiting ? 1 : 0;
      totals_.work += totals_.is_waiting ? load.waiting : load.plain;
      totals_.cpu_time += load.cpu_time;
      totals_.time += kTrialWindow;
      EXPECT_TRUE(trial_.needs_sample(totals_.time));
      trial_.note(totals_);
    }
    return waited;
  }

  WaitTrial trial_;
  WaitTrial::Sample totals_;
};

TEST_F(WaitTrialTest, ALoopWaitsWhileThatRaisesThroughput) {
  EXPECT_GT(run({.plain = 500, .waiting = 700}, 1000), 950);
}

TEST_F(WaitTrialTest, ALoopWithTimeToSpareNeverWaits) {
  EXPECT_EQ(run({.plain = 500, .waiting = 700, .cpu_time = base::Millis(5)}, 1000), 0);
}

TEST_F(WaitTrialTest, TrialsBecomeRareAtAFixedRateAndWhenTheyHurt) {
  run({.plain = 500, .waiting = 500}, 1000);
  EXPECT_LT(run({.plain = 500, .waiting = 500}, 10000), 110);
  EXPECT_LT(run({.plain = 500, .waiting = 100}, 10000), 25);
}

TEST_F(WaitTrialTest, ALoopStopsWaitingWhileThatRaisesThroughput) {
  for (const base::Millis cpu_time : {base::Millis(4), base::Millis(9)}) {
    EXPECT_LT(run({.plain = 700, .waiting = 500, .cpu_time = cpu_time, .has_queue = true}, 1000),
              50);
  }
}

TEST_F(WaitTrialTest, ALoopKeepsAWaitThatCostsNoThroughput) {
  Load load{.plain = 500, .waiting = 500, .cpu_time = base::Millis(4), .has_queue = true};
  run(load, 1000);
  EXPECT_GT(run(load, 10000), 9790) << "a trial of ten windows every five seconds";
}

TEST_F(WaitTrialTest, ALoopDropsAWaitThatCostsALittleThroughput) {
  EXPECT_LT(
      run({.plain = 535, .waiting = 500, .cpu_time = base::Millis(4), .has_queue = true}, 1000),
      50);
}

TEST_F(WaitTrialTest, ANewLoadGetsATrialAtOnce) {
  const Load harmless{.plain = 500, .waiting = 500, .cpu_time = base::Millis(4), .has_queue = true};
  Load slowed = harmless;
  slowed.plain = 700;
  run(harmless, 1000);
  totals_.time += base::Seconds(1);
  EXPECT_LT(run(slowed, 60), 8) << "after an idle time";
  run(harmless, 1000);
  slowed.waiting = 200;
  EXPECT_LT(run(slowed, 60), 8) << "at another rate";
}

TEST_F(WaitTrialTest, WaitingEndsWhenTheLoadFalls) {
  run({.plain = 500, .waiting = 700}, 50);
  ASSERT_TRUE(trial_.interval());
  EXPECT_LE(run({.plain = 50, .waiting = 40, .cpu_time = base::Millis(1)}, 50), 3);
}

TEST_F(WaitTrialTest, ACounterThatStartsAgainBeginsNoTrial) {
  run({.plain = 500, .waiting = 700}, 2);
  totals_.work = 0;
  EXPECT_EQ(run({.plain = 500, .waiting = 700}, 3), 0);
}

}  // namespace
}  // namespace kvferry::net::wait_trial_test
