#include "ring/gossip/phi.h"

#include <gtest/gtest.h>

namespace kvferry::ring::phi_test {
namespace {

using base::Millis;

base::SteadyTime at(std::int64_t millis) {
  return base::SteadyTime(Millis(1'000'000 + millis));
}

/// Heartbeats each `distance` up to `count` of them; returns the time of the last one.
std::int64_t beat(PhiDetector& detector, std::int64_t from, std::int64_t distance, int count) {
  for (int i = 0; i < count; ++i) {
    from += distance;
    detector.on_heartbeat(at(from));
  }
  return from;
}

TEST(PhiDetector, IsOneWhenOneLivingNodeInTenWouldBeSilentForSoLong) {
  PhiDetector detector(at(0), Millis(2000));
  const std::int64_t last = beat(detector, 0, 2000, 50);
  EXPECT_DOUBLE_EQ(detector.phi(at(last)), 0.0);
  EXPECT_NEAR(detector.phi(at(last + 4605)), 1.0, 0.001);  // 2 s times the natural logarithm of 10.
}

TEST(PhiDetector, CallsANodeDownAtEight) {
  PhiDetector detector(at(0), Millis(1000));
  const std::int64_t last = beat(detector, 0, 1000, 10);
  EXPECT_FALSE(detector.is_down(at(last + 18'420)));
  EXPECT_TRUE(detector.is_down(at(last + 18'422)));
}

TEST(PhiDetector, IsPatientWithSlowRhythmsAndCountsFastOnesAsOneSecond) {
  PhiDetector slow(at(0), Millis(1000));
  const std::int64_t slow_last = beat(slow, 0, 10'000, 1000);
  EXPECT_FALSE(slow.is_down(at(slow_last + 180'000)));
  EXPECT_TRUE(slow.is_down(at(slow_last + 190'000)));

  PhiDetector fast(at(0), Millis(1000));
  const std::int64_t fast_last = beat(fast, 0, 10, 1000);
  EXPECT_FALSE(fast.is_down(at(fast_last + 18'420)));
}

TEST(PhiDetector, JudgesANodeThatWasNeverHeardByTheFirstGuess) {
  const PhiDetector detector(at(0), Millis(1000));
  EXPECT_FALSE(detector.is_down(at(18'000)));
  EXPECT_TRUE(detector.is_down(at(19'000)));
}

TEST(PhiDetector, LearnsNothingFromAnAbsence) {
  PhiDetector detector(at(0), Millis(1000));
  std::int64_t last = beat(detector, 0, 1000, 5);
  last = beat(detector, last, 3'600'000, 1);  // Away for an hour.
  EXPECT_FALSE(detector.is_down(at(last)));
  EXPECT_TRUE(detector.is_down(at(last + 19'000)));
}

TEST(PhiDetector, BearsTimesThatComeOutOfOrder) {
  PhiDetector detector(at(0), Millis(1000));
  detector.on_heartbeat(at(5000));
  detector.on_heartbeat(at(4000));
  EXPECT_EQ(detector.last(), at(5000));
  EXPECT_DOUBLE_EQ(detector.phi(at(1000)), 0.0);
}

}  // namespace
}  // namespace kvferry::ring::phi_test
