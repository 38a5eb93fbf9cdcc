#include "ring/engine/ranges/replica/waitlist.h"

#include <gtest/gtest.h>

namespace kvferry::convergence {
namespace {

constexpr std::string_view kPushOne = "push 1";
constexpr std::string_view kPushTwo = "push 2";
constexpr std::string_view kPopOne = "pop";
constexpr std::string_view kAddNothing = "touch";
constexpr NodeId kSelf = 5;

std::optional<std::int64_t> added_by(std::string_view command) {
  if (command.starts_with("push")) {
    return command == kPushOne ? 1 : 2;
  }
  if (command == kAddNothing) {
    return 0;
  }
  return command == kPopOne ? std::optional<std::int64_t>(-1) : std::nullopt;
}

/// Each waiter has its ticket as the time at which it began, and as its coordinator.
class WaitlistTest : public testing::Test {
 protected:
  log::Submission attempt(std::uint64_t ticket, bool is_repeated = true) {
    const std::string command =
        encode(Attempt{.ticket = ticket,
                       .queue = queue_,
                       .awaited_keys = static_cast<std::uint32_t>(keys_.size()),
                       .command = command_,
                       .since = ticket,
                       .is_repeated = is_repeated});
    return {.id = {ticket, ++number_},
            .term = 1,
            .requests = encode(LogRequest{LogRequest::Kind::Attempt, keys_, command}),
            .is_compound = true};
  }
  log::Submission park(std::uint64_t ticket, bool is_repeated = true) {
    log::Submission submission = attempt(ticket, is_repeated);
    list_.on_executed(submission, encode(std::string("*-1\r\n")));
    return submission;
  }
  void submit_write(std::string_view command) {
    list_.on_submission(
        {.requests = encode(LogRequest{LogRequest::Kind::Update, {"key"}, command})}, now_);
  }
  /// Returns what becomes of a new waiter.
  std::string arrive(std::uint64_t ticket) {
    list_.on_submission(attempt(ticket), now_);
    return events_after();
  }
  /// Lets a waiter miss and leave.
  void learn_absence() {
    may_skip_entries_ = true;
    events_after();
    park(1);
    list_.withdraw(1, 1);
  }
  std::string events_after(base::Millis time = {}) {
    now_ += time;
    list_.step(now_);
    return std::exchange(events_, {});
  }

  std::string events_;
  base::SteadyTime now_{};
  std::uint64_t number_ = 0;
  std::string command_ = "pop";
  std::vector<std::string_view> keys_{"key"};
  std::string queue_ = "list";
  bool may_skip_entries_ = false;
  Waitlist list_{{.self = kSelf,
                  .call =
                      [this](NodeId /*coordinator*/, std::uint64_t ticket) {
                        events_ += "call" + std::to_string(ticket);
                        return true;
                      },
                  .admit =
                      [this](log::Submission&& submission) {
                        const bool is_refused = submission.is_compound && submission.term == 0;
                        events_ += is_refused ? "refuse" : "admit";
                        events_ += std::to_string(submission.id.coordinator);
                      },
                  .answer_miss =
                      [this](const log::Submission& /*submission*/, const Attempt& missed) {
                        events_ += may_skip_entries_ ? "miss" + std::to_string(missed.ticket) : "";
                        return may_skip_entries_;
                      },
                  .fingerprint_of = [](std::string_view command) { return hash_bytes(command); },
                  .added_elements = added_by}};
};

TEST_F(WaitlistTest, HoldsANewcomerBehindTheCalledWaiter) {
  park(1);
  list_.on_written("key");
  list_.on_submission(attempt(2), now_);
  EXPECT_EQ(events_after(), "call1");
  list_.on_submission(attempt(1), now_);
  EXPECT_EQ(events_after(), "admit1admit2");
}

TEST_F(WaitlistTest, RefusesARetryOfTheAttemptThatItHolds) {
  const log::Submission submission = attempt(1);
  list_.on_submission(submission, now_);
  list_.on_submission(submission, now_);
  EXPECT_EQ(events_after(), "refuse1admit1");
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
  list_.on_written("key", kPushTwo);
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

TEST_F(WaitlistTest, ParksAWaiterWithoutAnEntryWhileItsKeyIsKnownToBeEmpty) {
  learn_absence();
  list_.on_written("key", kPushOne);
  list_.on_written("key", kPopOne);
  EXPECT_EQ(arrive(2), "miss2");
  list_.on_written("key", kPushOne);
  EXPECT_EQ(events_after(), "call2");
}

TEST_F(WaitlistTest, RunsAnAttemptWhoseKeyMayHaveAnElement) {
  learn_absence();
  list_.on_written("key", kPushTwo);
  list_.on_written("key", kPopOne);
  EXPECT_EQ(arrive(2), "admit2");
  learn_absence();
  list_.on_written("key");
  list_.on_written("key", kPopOne);
  EXPECT_EQ(arrive(3), "admit3");
}

TEST_F(WaitlistTest, RunsAnAttemptWhoseKeyWasCreatedWithoutAnElement) {
  learn_absence();
  for (const std::string_view command : {kPushOne, kAddNothing, kPopOne}) {
    list_.on_written("key", command);
  }
  EXPECT_EQ(arrive(2), "miss2");
  list_.on_written("key", kAddNothing);
  EXPECT_EQ(arrive(3), "admit3");
}

TEST_F(WaitlistTest, CallsOnlyTheConsumersOfAGroupAfterARemoval) {
  park(1);
  queue_ = std::string(kGroupQueuePrefix) + "workers";
  park(2);
  park(3);
  list_.on_written("key", kAddNothing);
  EXPECT_EQ(events_after(), "");
  list_.on_written("key", kPopOne);
  EXPECT_EQ(events_after(), "call2call3");
}

TEST_F(WaitlistTest, RunsACommandThatHasNotMissedBefore) {
  learn_absence();
  command_ = "pop with a wrong option";
  EXPECT_EQ(arrive(2), "admit2");
}

TEST_F(WaitlistTest, RunsEveryAttemptOfAConsumerGroup) {
  queue_ = std::string(kGroupQueuePrefix) + "workers";
  learn_absence();
  EXPECT_EQ(arrive(2), "admit2");
}

TEST_F(WaitlistTest, GivesTheRepetitionOfAnAttemptAnEntry) {
  learn_absence();
  const log::Submission submission = attempt(2);
  list_.on_submission(submission, now_);
  EXPECT_EQ(events_after(), "miss2");
  list_.on_submission(submission, now_);
  EXPECT_EQ(events_after(), "admit2");
}

TEST_F(WaitlistTest, ForgetsAnIdleKeyAfterAWhileAndWithTheLeadership) {
  learn_absence();
  events_after(kIdleLineTimeMax);
  EXPECT_EQ(arrive(2), "admit2");
  learn_absence();
  list_.clear();
  EXPECT_EQ(arrive(3), "admit3");
}

TEST_F(WaitlistTest, RunsAnAttemptThatArrivesJustBehindAPush) {
  learn_absence();
  submit_write(kPushOne);
  EXPECT_EQ(arrive(2), "admit0admit2");
}

TEST_F(WaitlistTest, CallsAWaiterOfItsOwnNodeWhenAPushArrivesAndKeepsItsTurn) {
  park(kSelf);
  submit_write("unknown");
  EXPECT_EQ(events_after(), "admit0");
  submit_write(kPushOne);
  EXPECT_EQ(arrive(kSelf + 1), "call5admit0");
  EXPECT_EQ(arrive(kSelf), "admit5admit6");
}

TEST_F(WaitlistTest, CallsNoWaiterAheadThatIsBehindOneOfAnotherNode) {
  park(1);
  park(kSelf);
  submit_write(kPushTwo);
  EXPECT_EQ(events_after(), "admit0");
}

TEST_F(WaitlistTest, CallsNoWaiterAheadThatIsBehindAnotherForOneOfItsKeys) {
  keys_ = {"other"};
  park(1);
  keys_ = {"other", "key"};
  park(kSelf);
  submit_write(kPushOne);
  EXPECT_EQ(events_after(), "admit0");
}

TEST_F(WaitlistTest, ForgetsAWaiterWhoseRepeatedAttemptHasPopped) {
  learn_absence();
  const log::Submission submission = attempt(2);
  list_.on_submission(submission, now_);
  EXPECT_EQ(events_after(), "miss2");
  park(3);
  list_.on_executed(submission, encode(std::string("element")));
  list_.on_written("key", kPushOne);
  EXPECT_EQ(events_after(), "call3");
}

}  // namespace
}  // namespace kvferry::convergence
