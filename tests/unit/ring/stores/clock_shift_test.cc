#include "ring/stores/clock_shift.h"

#include <cstdint>
#include <optional>
#include <vector>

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

TEST(PoolClock, ItsLeadJumpsOnlyIfTheClockOfAServerDoes) {
  using Leads = std::vector<std::optional<std::int64_t>>;
  EXPECT_EQ(lead_of_pool(Leads{5'000, std::nullopt}), std::nullopt);
  // With jitter, either server may have the larger offset.
  EXPECT_EQ(lead_of_pool(Leads{5'001, -5'000, 0}), 1);
  EXPECT_EQ(lead_of_pool(Leads{5'000, -5'001, 0}), -1);
  EXPECT_EQ(lead_of_pool(Leads{5'000, -5'000, 60'000}), 55'000);
}

}  // namespace
}  // namespace kvferry::convergence::clock_shift_test
