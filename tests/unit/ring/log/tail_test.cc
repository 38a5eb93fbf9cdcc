#include "ring/log/tail.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::log::tail_test {
namespace {

TEST(Tail, TrimmingForgetsTheOldestEntriesAndTheirSubmissions) {
  Tail tail({1, 10});
  for (Sequence sequence = 11; sequence <= 14; ++sequence) {
    tail.append({.position = {2, sequence}, .submission = {7, sequence}, .effects = "12345"}, {});
  }
  const std::size_t each = tail.at(11).bytes();
  EXPECT_EQ(tail.bytes_after(0), 4 * each);
  EXPECT_EQ(tail.bytes_after(13), each);

  tail.trim(3 * each, 14);
  EXPECT_EQ(tail.base(), (Position{2, 11}));
  tail.trim(0, 12);
  EXPECT_EQ(tail.base(), (Position{2, 12}));
  EXPECT_EQ(tail.find({7, 12}), nullptr);
  EXPECT_EQ(tail.find({7, 13}), &tail.at(13));

  tail.trim(0, 99);
  EXPECT_EQ(tail.last(), (Position{2, 14}));
  EXPECT_EQ(tail.base(), tail.last());
}

TEST(Tail, ALargeValueDoesNotPushOutTheRepliesOfOthers) {
  Tail tail({1, 0});
  tail.append({.position = {1, 1}, .submission = {7, 1}, .replies = "first"}, {});
  tail.append({.position = {1, 2}, .submission = {7, 2}, .effects = std::string(9'000, 'x')}, {});
  tail.trim(1'000, 2);
  EXPECT_EQ(tail.oldest(), 2U);
  EXPECT_EQ(tail.base(), (Position{1, 0}));
  EXPECT_EQ(tail.at(1).replies, "first");
}

TEST(Tail, AReleasedEntryKeepsItsReplyUntilNoRetryCanCome) {
  const base::SteadyTime appended{base::Seconds(5)};
  Tail tail({});
  for (Sequence sequence = 1; sequence <= 2; ++sequence) {
    tail.append({.position = {1, sequence},
                 .submission = {7, sequence},
                 .effects = "effect",
                 .replies = "reply"},
                appended);
  }
  tail.release(1, appended);
  EXPECT_EQ(tail.oldest(), 1U);
  ASSERT_NE(tail.find({7, 1}), nullptr);
  EXPECT_EQ(tail.at(1).effects + tail.at(1).replies, "reply");

  tail.release(1, appended + base::Millis(1));
  EXPECT_EQ(tail.find({7, 1}), nullptr);
  EXPECT_EQ(tail.at(2).effects, "effect");
}

}  // namespace
}  // namespace kvferry::convergence::log::tail_test
