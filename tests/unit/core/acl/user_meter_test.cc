#include "core/acl/user_meter.h"

#include <gtest/gtest.h>

namespace kvferry::acl::user_meter_test {
namespace {

using base::Millis;

TEST(UserMeter, CountsClientsUpToALimit) {
  UserMeter meter;
  EXPECT_TRUE(meter.try_enter(2));
  EXPECT_TRUE(meter.try_enter(2));
  EXPECT_FALSE(meter.try_enter(2));
  EXPECT_EQ(meter.clients(), 2U);
  EXPECT_TRUE(meter.try_enter(0)) << "no limit";
  meter.leave();
  meter.leave();
  EXPECT_TRUE(meter.try_enter(2));
}

TEST(UserMeter, GivesASecondsWorthAtOnceAndTheRestEvenly) {
  UserMeter meter;
  base::SteadyTime now{base::Seconds(1000)};
  const auto take = [&](int tries) {
    int taken = 0;
    for (int i = 0; i < tries; ++i) {
      taken += meter.take_request(10, now) ? 1 : 0;
    }
    return taken;
  };
  EXPECT_EQ(take(20), 10);
  now += Millis(99);
  EXPECT_EQ(take(20), 0);
  now += Millis(1);
  EXPECT_EQ(take(20), 1);
  now += Millis(500);
  EXPECT_EQ(take(20), 5);
  now += base::Seconds(100);
  EXPECT_EQ(take(20), 10) << "what was not used is not kept for longer than a second";
}

}  // namespace
}  // namespace kvferry::acl::user_meter_test
