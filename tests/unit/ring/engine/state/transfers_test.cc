#include "ring/engine/state/transfers.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::transfers_test {
namespace {

base::SteadyTime at(int seconds) {
  return base::SteadyTime(base::Seconds(seconds));
}

TEST(Transfers, AKeyIsTakenUntilItsOwnTransferEnds) {
  Transfers transfers;
  transfers.begin(1, {.key = "a"});
  transfers.end(2);
  EXPECT_NE(transfers.find("a"), nullptr);
  EXPECT_EQ(transfers.find("b"), nullptr);
  transfers.end(1);
  EXPECT_EQ(transfers.find("a"), nullptr);
}

TEST(Transfers, ARefusalCausesNoPauseAndEndsWithAnAcceptedCopy) {
  Transfers transfers;
  transfers.note_refusal("a", "no room", at(10));
  EXPECT_FALSE(transfers.is_paused("a", at(10)));
  EXPECT_EQ(transfers.obstacle(), "no room");
  transfers.on_accepted("a");
  EXPECT_EQ(transfers.obstacle(), "");
}

TEST(Transfers, EachFailureDoublesThePauseUntilTheKeyIsWritten) {
  Transfers transfers;
  transfers.note_failure("a", "wrong format", at(10));
  transfers.note_failure("a", "wrong format", at(10));
  EXPECT_FALSE(transfers.is_paused("a", at(11)));
  transfers.note_failure("a", "wrong format", at(11));
  transfers.on_accepted("a");
  EXPECT_TRUE(transfers.is_paused("a", at(12)));
  EXPECT_FALSE(transfers.is_paused("a", at(13)));
  EXPECT_FALSE(transfers.is_paused("b", at(12)));
  transfers.on_written("a");
  EXPECT_EQ(transfers.obstacle(), "");
}

TEST(Transfers, ForgetsAnObstacleThatNoAttemptMeetsAgain) {
  Transfers transfers;
  transfers.note_refusal("a", "no room", at(10));
  transfers.tick(at(10) + Transfers::kObstacleLifetime);
  EXPECT_EQ(transfers.obstacle(), "no room");
  transfers.tick(at(11) + Transfers::kObstacleLifetime);
  EXPECT_EQ(transfers.obstacle(), "");
}

}  // namespace
}  // namespace kvferry::convergence::transfers_test
