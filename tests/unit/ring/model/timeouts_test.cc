#include "ring/model/timeouts.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::timeouts_test {
namespace {

using base::Millis;
constexpr base::SteadyTime kStart{base::Seconds(100)};

TEST(Timeouts, ALargeMessageEarnsAPauseThatRunsOut) {
  Timeouts timeouts(1);
  EXPECT_EQ(timeouts.review(0, kStart), std::nullopt);
  EXPECT_EQ(timeouts.review(1'000, kStart), Millis(0));
  EXPECT_EQ(timeouts.review(8 << 20, kStart), Millis(1'024));
  EXPECT_EQ(timeouts.review(0, kStart + Millis(24)), Millis(1'000));
  EXPECT_EQ(timeouts.pause_of(2, kStart + Millis(500)), Millis(1'000));
  EXPECT_EQ(timeouts.review(0, kStart + Millis(2'000)), std::nullopt);
  EXPECT_EQ(timeouts.pause_of(2, kStart + Millis(2'000)), Millis(0));
  EXPECT_EQ(timeouts.busy_until(2), kStart + Millis(1'024));
}

TEST(Timeouts, WorkCountsUntilItEndsOrIsOverdue) {
  Timeouts timeouts(1);
  BusyGuard busy = timeouts.mark_busy(kStart + Millis(100));
  EXPECT_EQ(timeouts.review(0, kStart), Millis(0));
  EXPECT_EQ(timeouts.review(0, kStart + Millis(100)), std::nullopt);
  busy = timeouts.mark_busy(kStart + Millis(900));
  busy.reset();
  EXPECT_EQ(timeouts.review(0, kStart + Millis(200)), std::nullopt);
}

TEST(Timeouts, APeersPauseIsBoundedAndItsOwn) {
  Timeouts timeouts(1);
  timeouts.on_busy(2, Millis(1'000'000), kStart);
  EXPECT_EQ(timeouts.pause_of(2, kStart), kPauseMax);
  EXPECT_EQ(timeouts.pause_of(3, kStart), Millis(0));
}

TEST(Timeouts, TheSaveTimeFollowsTheLastSaveAndIsCappedAndFades) {
  const base::SteadyTime start{base::Seconds(100)};
  Timeouts timeouts(1);
  EXPECT_EQ(timeouts.save_time(start), base::Millis(0));
  timeouts.note_save(start - base::Millis(1'200), start, true);
  timeouts.note_save(start - base::Millis(5), start, false);
  EXPECT_EQ(timeouts.save_time(start), base::Millis(1'200));
  EXPECT_EQ(timeouts.save_time(start + (kSaveMemory / 2)), base::Millis(600));
  EXPECT_EQ(timeouts.save_time(start + kSaveMemory), base::Millis(0));
  timeouts.note_save(start - base::Seconds(60), start, false);
  EXPECT_EQ(timeouts.save_time(start), kSaveTimeMax);
  timeouts.note_save(start - base::Millis(5), start, true);
  EXPECT_EQ(timeouts.save_time(start), base::Millis(5));
}

TEST(Timeouts, AWaitForOtherNodesAllowsForTheSlowestDisk) {
  Timeouts timeouts(1);
  timeouts.note_save(kStart - Millis(5), kStart, true);
  timeouts.on_reported_save_time(2, Millis(500), kStart);
  timeouts.on_reported_save_time(3, Millis(20), kStart);
  EXPECT_EQ(timeouts.save_time(kStart), Millis(5));
  EXPECT_EQ(timeouts.time_to_finish(kStart), Millis(500) * kSavesPerLeaderChange);
  EXPECT_EQ(timeouts.slowest_save_time(kStart + kSaveMemory), Millis(0));
  timeouts.on_reported_save_time(2, Millis(1), kStart);
  EXPECT_EQ(timeouts.slowest_save_time(kStart), Millis(5));
  timeouts.on_reported_save_time(3, Millis(1'000'000), kStart);
  EXPECT_EQ(timeouts.slowest_save_time(kStart), kSaveTimeMax);
}

TEST(Timeouts, PeersHearNeitherOfARunningWriteNorOfAnotherNodesDisk) {
  Timeouts timeouts(1);
  timeouts.note_save(kStart - Millis(5), kStart, true);
  timeouts.note_save(kStart - Millis(900), kStart, false);
  timeouts.on_reported_save_time(2, Millis(500), kStart);
  EXPECT_EQ(timeouts.reported_save_time(kStart), Millis(5));
}

}  // namespace
}  // namespace kvferry::convergence::timeouts_test
