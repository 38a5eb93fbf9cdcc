#include "ring/peer/throttle.h"

#include <gtest/gtest.h>

#include "tests/support/loop_rig.h"

namespace kvferry::ring::throttle_test {
namespace {

TEST(MessageRate, AllowsABurstAndThenKeepsThePace) {
  MessageRate rate(1000);
  const auto taken_at = [&](int millis) {
    int count = 0;
    while (rate.try_take(base::SteadyTime(base::Millis(millis)))) {
      ++count;
    }
    return count;
  };
  EXPECT_EQ(taken_at(1000), 100);
  EXPECT_EQ(taken_at(1007), 7);
  EXPECT_EQ(taken_at(1003), 0);  // The clock of another worker may lag.
  EXPECT_EQ(taken_at(9000), 100);
}

class ThrottleTest : public ::testing::Test {
 protected:
  void on_sent(call::Call& /*call*/, std::string_view bytes, dnode::FrameType /*type*/,
               base::Millis /*time_max*/) {
    sent_ += bytes;
  }
  void on_refused(call::Call& /*call*/) { ++refused_; }
  void send(std::string_view bytes, base::Millis time_max = base::Seconds(60)) {
    throttle_.send(call_, bytes, dnode::FrameType::Forward, time_max);
  }
  void use_rate_up() { rate_->try_take(rig_.loop->now() + base::Seconds(3600)); }

  kvferry::test::LoopRig rig_{kvferry::test::kEpoll};
  call::Call call_;
  std::string sent_;
  std::size_t refused_ = 0;
  std::shared_ptr<MessageRate> rate_ = std::make_shared<MessageRate>(50);
  Throttle throttle_{*rig_.loop, rate_, Throttle::Send::to<&ThrottleTest::on_sent>(this),
                     Throttle::Refuse::to<&ThrottleTest::on_refused>(this)};
};

TEST_F(ThrottleTest, WhatIsAboveTheRateGoesLaterInItsOrder) {
  for (const char letter : std::string_view("abcdefgh")) {
    send(std::string(1, letter));
  }
  EXPECT_EQ(sent_, "abcde");
  rig_.run_until([&] { return sent_.size() == 8; });
  EXPECT_EQ(sent_, "abcdefgh");
}

TEST_F(ThrottleTest, WhatHasWaitedTooLongIsNeverSent) {
  use_rate_up();
  send("a", base::Millis(1));
  rig_.run_until([&] { return refused_ == 1; });
  EXPECT_EQ(sent_, "");
}

TEST_F(ThrottleTest, RefusesBeyondItsLimitsAndAtTheEnd) {
  use_rate_up();
  send(std::string(kThrottledBytesMax, 'a'));
  send("b");
  EXPECT_EQ(refused_, 1U);
  throttle_.refuse_all();
  for (std::size_t count = 0; count <= kThrottledRequestsMax; ++count) {
    send("c");
  }
  EXPECT_EQ(refused_, 3U);
  throttle_.refuse_all();
  EXPECT_EQ(refused_, 3 + kThrottledRequestsMax);
}

}  // namespace
}  // namespace kvferry::ring::throttle_test
