#include "store/durable/disk_watch.h"

#include <gtest/gtest.h>

namespace kvferry::durable::disk_watch_test {
namespace {

using base::Millis;

TEST(DiskWatch, ReportsTwoSlowCommitsInARowUntilAQuickOneOrAPause) {
  DiskWatch watch;
  base::SteadyTime now{base::Seconds(1)};
  const auto commit = [&](Millis time) {
    watch.begin_commit(now);
    watch.end_commit(now += time);
    return watch.slow_time(now);
  };
  EXPECT_EQ(commit(Millis(700)), Millis(0));
  EXPECT_EQ(commit(Millis(800)), Millis(800));
  EXPECT_EQ(watch.slow_time(now + kSlowDiskMemory), Millis(0));
  EXPECT_EQ(commit(kSlowCommitTime - Millis(1)), Millis(0));
}

TEST(DiskWatch, ReportsACommitThatHangs) {
  DiskWatch watch;
  const base::SteadyTime start{base::Seconds(1)};
  watch.begin_commit(start);
  EXPECT_EQ(watch.slow_time(start + kHungCommitTime - Millis(1)), Millis(0));
  EXPECT_EQ(watch.slow_time(start + kHungCommitTime), kHungCommitTime);
}

}  // namespace
}  // namespace kvferry::durable::disk_watch_test
