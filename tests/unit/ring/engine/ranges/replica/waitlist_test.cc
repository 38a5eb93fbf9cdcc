#include "ring/engine/ranges/replica/waitlist.h"

#include <gtest/gtest.h>

namespace kvferry::convergence {
namespace {

constexpr std::string_view kPushOne = "*3\r\n$5\r\nRPUSH\r\n$3\r\nkey\r\n$1\r\na\r\n";

/// Each waiter has its ticket as the time at which it began, and as its coordinator.
class WaitlistTest : public testing::Test {
 protected:
  log::Submission attempt(std::uint64_t ticket, bool is_repeated = true) {
    const std::string command = encode(Attempt{.ticket = ticket,
                                               .queue = "list",
                                               .awaited_keys = 1,
                                               .command = "pop",
                                               .since = ticket,
                                               .is_repeated = is_repeated});
    return {.id = {ticket, ++number_},
            .requests = encode(LogRequest{LogRequest::Kind::Attempt, {"key"}, command}),
            .is_compound = true};
  }
  log::Submission park(std::uint64_t ticket, bool is_repeated = true) {
    log::Submission submission = attempt(ticket, is_repeated);
    list_.on_executed(submission, encode(std::string("*-1\r\n")));
    return submission;
  }
  std::string events_after(base::Millis time = {}) {
    now_ += time;
    list_.step(now_);
    return std::exchange(events_, {});
  }

  std::string events_;
  base::SteadyTime now_{};
  std::uint64_t number_ = 0;
  Waitlist list_{[this](NodeId /*coordinator*/, std::uint64_t ticket) {
                   events_ += "call" + std::to_string(ticket);
                   return true;
                 },
                 [this](log::Submission&& submission) {
                   events_ += "admit" + std::to_string(submission.id.coordinator);
                 }};
};

TEST_F(WaitlistTest, HoldsANewcomerBehindTheCalledWaiter) {
  park(1);
  list_.on_written("key");
  list_.on_submission(attempt(2), now_);
  EXPECT_EQ(events_after(), "call1");
  list_.on_submission(attempt(1), now_);
  EXPECT_EQ(events_after(), "admit1admit2");
}

TEST_F(WaitlistTest, CallsNobodyElseAfterAMiss) {
  park(2);
  park(1);
  list_.on_written("other");
  EXPECT_EQ(events_after(), "");
  list_.on_written("key", kPushOne);
  EXPECT_EQ(events_after(), "call1");
  park(1);
  EXPECT_EQ(events_after(kCallRepeatInterval), "");
}

TEST_F(WaitlistTest, KeepsTheOrderOfArrivalIfANodesClockIsBehind) {
  park(9, /*is_repeated=*/false);
  park(1, /*is_repeated=*/false);
  list_.on_written("key");
  EXPECT_EQ(events_after(), "call9call1");

  list_.on_submission(attempt(1), now_);
  list_.on_submission(attempt(9), now_);
  EXPECT_EQ(events_after(), "admit9admit1");

  park(9);
  park(1);
  list_.on_written("key", kPushOne);
  EXPECT_EQ(events_after(), "call9");
}

TEST_F(WaitlistTest, CallsAsManyWaitersAsAPushHasElements) {
  for (const std::uint64_t ticket : {1U, 2U, 3U}) {
    park(ticket);
  }
  list_.on_written("key", "*4\r\n$5\r\nRPUSH\r\n$3\r\nkey\r\n$1\r\na\r\n$1\r\nb\r\n");
  EXPECT_EQ(events_after(), "call1call2");
}

TEST_F(WaitlistTest, PassesOverASilentWaiterAndCallsItAgain) {
  park(1);
  park(2);
  list_.on_written("key", kPushOne);
  EXPECT_EQ(events_after(), "call1");
  EXPECT_EQ(events_after(kTurnTimeMax), "call2");
  list_.withdraw(2, 2);
  EXPECT_EQ(events_after(kCallRepeatInterval), "call1");
}

TEST_F(WaitlistTest, KeepsAWaiterWhoseAttemptArrivesAgain) {
  list_.on_submission(park(1), now_);
  list_.on_written("key");
  EXPECT_EQ(events_after(), "admit1call1");
}

}  // namespace
}  // namespace kvferry::convergence
