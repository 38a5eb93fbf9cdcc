#include "ring/model/grace.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::grace_test {
namespace {

using base::Millis;
constexpr base::SteadyTime kStart{base::Seconds(100)};

TEST(Grace, ALargeMessageEarnsAPauseThatRunsOut) {
  Grace grace(1);
  EXPECT_EQ(grace.review(0, kStart), std::nullopt);
  EXPECT_EQ(grace.review(1'000, kStart), Millis(0));
  EXPECT_EQ(grace.review(8 << 20, kStart), Millis(1'024));
  EXPECT_EQ(grace.review(0, kStart + Millis(24)), Millis(1'000));
  EXPECT_EQ(grace.pause_of(2, kStart + Millis(500)), Millis(1'000));
  EXPECT_EQ(grace.review(0, kStart + Millis(2'000)), std::nullopt);
  EXPECT_EQ(grace.pause_of(2, kStart + Millis(2'000)), Millis(0));
  EXPECT_EQ(grace.busy_until(2), kStart + Millis(1'024));
}

TEST(Grace, WorkCountsUntilItEndsOrIsOverdue) {
  Grace grace(1);
  Grace::Work work = grace.begin_work(kStart + Millis(100));
  EXPECT_EQ(grace.review(0, kStart), Millis(0));
  EXPECT_EQ(grace.review(0, kStart + Millis(100)), std::nullopt);
  work = grace.begin_work(kStart + Millis(900));
  work.reset();
  EXPECT_EQ(grace.review(0, kStart + Millis(200)), std::nullopt);
}

TEST(Grace, APeersPauseIsBoundedAndItsOwn) {
  Grace grace(1);
  grace.on_busy(2, Millis(1'000'000), kStart);
  EXPECT_EQ(grace.pause_of(2, kStart), kPauseMax);
  EXPECT_EQ(grace.pause_of(3, kStart), Millis(0));
}

TEST(Grace, TheSaveTimeFollowsTheLastSaveAndIsCappedAndFades) {
  const base::SteadyTime start{base::Seconds(100)};
  Grace grace(1);
  EXPECT_EQ(grace.save_time(start), base::Millis(0));
  grace.note_save(start - base::Millis(1'200), start, true);
  grace.note_save(start - base::Millis(5), start, false);
  EXPECT_EQ(grace.save_time(start), base::Millis(1'200));
  EXPECT_EQ(grace.save_time(start + (kSaveMemory / 2)), base::Millis(600));
  EXPECT_EQ(grace.save_time(start + kSaveMemory), base::Millis(0));
  grace.note_save(start - base::Seconds(60), start, false);
  EXPECT_EQ(grace.save_time(start), kSaveTimeMax);
  grace.note_save(start - base::Millis(5), start, true);
  EXPECT_EQ(grace.save_time(start), base::Millis(5));
}

}  // namespace
}  // namespace kvferry::convergence::grace_test
