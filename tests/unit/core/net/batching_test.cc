#include "core/net/batching.h"

#include <gtest/gtest.h>

namespace kvferry::net {
namespace {

using base::Micros;
using base::Millis;

constexpr Micros kNear{50};
constexpr Micros kNone{0};
constexpr std::size_t kManyCalls = 1000;

class BatchingTest : public ::testing::Test {
 protected:
  BatchingTest() { batcher_.configure(std::nullopt); }

  void reply(QueueGauge& gauge, base::Nanos latency) {
    gauge.note_reply(latency);
    gauge.report(batcher_, now_);
  }
  /// Calls `replies` every 10 us for three windows, and returns the interval at the end.
  template <typename Replies>
  Micros run(Replies replies) {
    for (const auto end = now_ + 3 * kBatchingWindow; now_ < end; now_ += Micros(10)) {
      replies();
      batcher_.interval(now_, kManyCalls);
    }
    return batcher_.interval(now_, kManyCalls);
  }
  Micros run_with(base::Nanos latency) {
    return run([&] { reply(gauge_, latency); });
  }
  /// Lets waits gather one event each until the batcher pauses, and returns the pause's length.
  Millis pause_after_useless_waits() {
    for (int i = 0; i < 100 && batcher_.interval(now_, 1) != kNone; ++i) {
      batcher_.note_wait(now_, 1);
    }
    Millis pause{0};
    for (; batcher_.interval(now_, 1) == kNone; now_ += Millis(1)) {
      ++pause;
    }
    return pause;
  }

  Batcher batcher_;
  QueueGauge gauge_;
  base::SteadyTime now_ = base::SteadyTime{} + base::Seconds(1000);
};

TEST_F(BatchingTest, WaitsAsLongAsRequestsQueue) {
  EXPECT_EQ(run_with(kNear), kNone);
  EXPECT_EQ(run_with(kNear + kAutoIntervalMin / 2), kNone);
  const Micros interval =
      run([&] { reply(gauge_, kNear + Micros(300) + batcher_.latest_interval()); });
  EXPECT_GT(interval, Micros(250));
  EXPECT_LE(interval, Micros(300));
  EXPECT_EQ(run_with(Millis(50)), kAutoIntervalMax);
  EXPECT_EQ(run_with(kNear), kNone);
}

TEST_F(BatchingTest, DistanceIsNoReasonToWait) {
  EXPECT_EQ(run_with(Millis(20)), kNone);
  EXPECT_EQ(run_with(Millis(25)), kNone);
  EXPECT_EQ(run_with(Millis(50)), kAutoIntervalMax);
}

TEST_F(BatchingTest, AFrozenBackendIsNoReasonToWait) {
  run_with(kNear);
  ASSERT_NE(run_with(Millis(5)), kNone);
  EXPECT_EQ(run([] {}), kNone);
}

TEST_F(BatchingTest, ForgetsTheQueueAfterIdleTime) {
  run_with(kNear);
  ASSERT_NE(run_with(Millis(5)), kNone);
  reply(gauge_, Millis(5));
  EXPECT_EQ(batcher_.interval(now_ + base::Seconds(1), kManyCalls), kNone);
}

TEST_F(BatchingTest, OneReplyWithoutAQueueEndsTheWaitingAtOnce) {
  run_with(kNear);
  ASSERT_NE(run_with(Millis(5)), kNone);
  QueueGauge healthy;
  reply(healthy, kNear);
  EXPECT_EQ(batcher_.interval(now_, kManyCalls), kNone);

  ASSERT_NE(run_with(Millis(5)), kNone);
  batcher_.note_immediate_reply();
  EXPECT_EQ(batcher_.interval(now_, kManyCalls), kNone);
}

TEST_F(BatchingTest, DoesNotWaitWhenTheBackendsAreAboutToRunOutOfWork) {
  run_with(kNear);
  ASSERT_NE(run_with(Millis(5)), kNone);
  EXPECT_EQ(batcher_.interval(now_, 1), kNone);
}

TEST_F(BatchingTest, ItsOwnWaitDoesNotKeepItWaiting) {
  run_with(kNear);
  ASSERT_NE(run_with(Millis(5)), kNone);
  EXPECT_EQ(run([&] { reply(gauge_, kNear + batcher_.latest_interval()); }), kNone);
}

TEST_F(BatchingTest, LearnsThatABackendHasMovedAway) {
  run_with(kNear);
  ASSERT_NE(run_with(Millis(20)), kNone);
  now_ += kBaseLatencyPeriod;
  run_with(Millis(20));
  now_ += kBaseLatencyPeriod;
  EXPECT_EQ(run_with(Millis(20)), kNone);
}

TEST_F(BatchingTest, AChosenIntervalNeedsNoQueue) {
  batcher_.configure(Micros(200));
  EXPECT_EQ(run_with(kNear), Micros(200));
  batcher_.configure(kNone);
  EXPECT_EQ(run_with(Millis(5)), kNone);
}

TEST_F(BatchingTest, PausesLongerAndLongerWhileWaitsGatherNothing) {
  batcher_.configure(Micros(200));
  for (Millis pause = kBatchingWindow; pause <= kBatchingPauseMax; pause *= 2) {
    EXPECT_EQ(pause_after_useless_waits(), pause);
  }
  EXPECT_EQ(pause_after_useless_waits(), kBatchingPauseMax);
  batcher_.note_wait(now_, 100);
  EXPECT_EQ(pause_after_useless_waits(), kBatchingWindow);
}

}  // namespace
}  // namespace kvferry::net
