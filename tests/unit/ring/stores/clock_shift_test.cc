#include "ring/stores/clock_shift.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::clock_shift_test {
namespace {

TEST(ClockShift, IgnoresWhatTheErrorOfAReadingExplains) {
  ClockShift shift;
  shift.on_store_reading({.base_ms = -3'000, .error = base::Seconds(2)}, 0);
  EXPECT_EQ(shift.seconds(), 0);
  shift.on_reconnected();
  shift.on_store_reading({.base_ms = -3'001, .error = base::Seconds(2)}, 0);
  EXPECT_EQ(shift.seconds(), -3);
}

TEST(ClockShift, ChangesOnlyAfterTwoReadingsInARow) {
  ClockShift shift;
  shift.on_store_reading({.base_ms = 600'400}, 0);
  for (const std::int64_t base_ms : {599'100, 0, 600'000, 500}) {
    shift.on_store_reading({.base_ms = base_ms}, 0);
    EXPECT_EQ(shift.seconds(), 600) << base_ms;
  }
  shift.on_store_reading({.base_ms = 900}, 0);
  EXPECT_EQ(shift.seconds(), 0);
}

TEST(ClockShift, FollowsACorrectionOfTheRingsClockAtOnce) {
  ClockShift shift;
  shift.on_store_reading({}, 600'000);
  EXPECT_EQ(shift.seconds(), -600);
  shift.on_ring_corrected(0);
  EXPECT_EQ(shift.seconds(), 0);
}

}  // namespace
}  // namespace kvferry::convergence::clock_shift_test
