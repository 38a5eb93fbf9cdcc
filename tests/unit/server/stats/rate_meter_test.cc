#include "server/stats/rate_meter.h"

#include <gtest/gtest.h>

namespace kvferry::stats::rate_meter_test {
namespace {

using Values = RateMeter<2>::Values;

TEST(RateMeter, GivesTheMeanSinceTheLastQuestion) {
  const base::SteadyTime start{base::Seconds(1000)};
  RateMeter<2> meter;
  meter.read(start, {100, 5});
  EXPECT_EQ(meter.read(start + base::Seconds(2), {300, 5}), (Values{100, 0}));
  EXPECT_EQ(meter.read(start + base::Millis(2999), {900, 5}), (Values{100, 0}))
      << "a second has not passed";
  EXPECT_EQ(meter.read(start + base::Seconds(3), {900, 15}), (Values{600, 10}));
  EXPECT_EQ(meter.read(start + base::Seconds(4), {10, 15}), (Values{0, 0}))
      << "counters went with a listener";
}

}  // namespace
}  // namespace kvferry::stats::rate_meter_test
