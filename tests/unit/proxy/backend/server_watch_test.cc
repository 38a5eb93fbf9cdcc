#include "proxy/backend/server_watch.h"

#include <gtest/gtest.h>

namespace kvferry::backend::server_watch_test {
namespace {

using base::Millis;
using base::Seconds;
using Change = ServerWatch::Change;
using State = ServerWatch::State;

class ServerWatchTest : public testing::Test {
 protected:
  /// Checks once a second until something changes; how many seconds that took.
  int seconds_until(ServerWatch& watch, Change change, bool is_well) {
    for (int seconds = 1; seconds < 10'000; ++seconds) {
      now_ += Seconds(1);
      if (watch.on_checked(is_well, now_) == change) {
        return seconds;
      }
    }
    return 0;
  }

  base::SteadyTime now_{Seconds(1'000'000)};
  const ServerWatch::Rules checked_{.interval = Millis(1000), .out = Millis(30'000)};
};

TEST_F(ServerWatchTest, FallsAfterAsManyBadChecksInARow) {
  ServerWatch watch(checked_);
  EXPECT_EQ(watch.on_checked(false, now_), Change::None);
  EXPECT_EQ(watch.on_checked(false, now_), Change::None);
  EXPECT_EQ(watch.on_checked(true, now_), Change::None);
  EXPECT_EQ(seconds_until(watch, Change::Fallen, false), 3);
  EXPECT_EQ(watch.state(), State::Out);
  EXPECT_EQ(watch.on_failures(now_), Change::None) << "it has fallen already";
}

TEST_F(ServerWatchTest, ComesBackWhenItsTimeIsOverAndItIsWell) {
  ServerWatch watch(checked_);
  EXPECT_EQ(watch.on_failures(now_), Change::Fallen);
  EXPECT_EQ(seconds_until(watch, Change::Ready, true), 30);
  watch.on_returned(now_);
  EXPECT_EQ(watch.state(), State::In);
  now_ += Seconds(3600);
  watch.on_failures(now_);
  for (int i = 0; i < 40; ++i) {
    now_ += Seconds(1);
    EXPECT_EQ(watch.on_checked(false, now_), Change::None);
  }
  EXPECT_EQ(seconds_until(watch, Change::Ready, true), 2) << "rise";
}

TEST_F(ServerWatchTest, OneThatFallsAgainSoonStaysOutLonger) {
  ServerWatch watch(checked_);
  int expected = 30;
  for (int i = 0; i < 6; ++i) {
    ASSERT_EQ(watch.on_failures(now_), Change::Fallen);
    EXPECT_EQ(seconds_until(watch, Change::Ready, true), expected);
    watch.on_returned(now_);
    now_ += Seconds(1);
    expected = std::min(expected * 2, 300);
  }
  now_ += Seconds(301);
  watch.on_failures(now_);
  EXPECT_EQ(seconds_until(watch, Change::Ready, true), 30) << "it had stood for long enough";
}

TEST_F(ServerWatchTest, IsHeldUntilItHasBeenWellForLongEnough) {
  ServerWatch::Rules rules = checked_;
  rules.hold = Millis(10'000);
  ServerWatch watch(rules);
  watch.on_failures(now_);
  for (int i = 0; i < 35; ++i) {
    now_ += Seconds(1);
    EXPECT_EQ(watch.on_checked(true, now_), Change::None);
  }
  EXPECT_EQ(watch.state(), State::Held);
  watch.on_checked(false, now_);
  EXPECT_EQ(watch.state(), State::Out);
  EXPECT_EQ(seconds_until(watch, Change::Ready, true), 2 + 10);
}

TEST_F(ServerWatchTest, AServerThatIsNeverUpForTheHoldTimeStaysOut) {
  for (const Millis interval : {Millis(0), Millis(1400)}) {
    ServerWatch watch({.interval = interval, .out = Millis(200), .hold = Millis(2800)});
    const base::SteadyTime start = now_;
    watch.on_failures(now_);
    while (now_ - start < Seconds(60)) {
      now_ = watch.next_check(now_).value_or(start + Seconds(60));
      const bool is_up = (now_ - start) % Millis(1400) < Millis(1200);
      ASSERT_NE(watch.on_checked(is_up, now_), Change::Ready);
    }
  }
}

TEST_F(ServerWatchTest, AReadyServerThatHasNotReturnedIsCheckedAtTheUsualPace) {
  ServerWatch watch({.out = Millis(500)});
  watch.on_failures(now_);
  now_ += Millis(500);
  EXPECT_EQ(watch.on_checked(true, now_), Change::Ready);
  EXPECT_EQ(watch.next_check(now_), now_ + Millis(500));
}

TEST_F(ServerWatchTest, WithoutChecksItIsAskedWhenItsTimeIsOver) {
  ServerWatch watch({.out = Millis(500)});
  EXPECT_FALSE(watch.next_check(now_).has_value());
  EXPECT_EQ(watch.on_failures(now_), Change::Fallen);
  EXPECT_EQ(watch.next_check(now_), now_ + Millis(500));
  now_ += Millis(500);
  EXPECT_EQ(watch.on_checked(false, now_), Change::None);
  EXPECT_EQ(watch.next_check(now_), now_ + Millis(500));
  now_ += Millis(500);
  EXPECT_EQ(watch.on_checked(true, now_), Change::Ready);
}

TEST_F(ServerWatchTest, WithChecksItIsAskedInEachInterval) {
  ServerWatch watch(checked_);
  watch.on_checked(true, now_);
  EXPECT_EQ(watch.next_check(now_ + Millis(300)), now_ + Millis(1000));
  EXPECT_EQ(watch.next_check(now_ + Millis(5000)), now_ + Millis(5000)) << "never in the past";
}

}  // namespace
}  // namespace kvferry::backend::server_watch_test
