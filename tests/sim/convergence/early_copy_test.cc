// A node copies its keys before it owns them, and erases them if the change is given up.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/members/messages.h"
#include "tests/sim/convergence/member_scenarios.h"

namespace kvferry::convergence::sim::early_copy_test {
namespace {

using base::Millis;
using base::Seconds;
using ::testing::HasSubstr;
using Order = OperatorCommand::Kind;

/// `mate_` takes all keys from seat 0 when it joins, and gives them back when it leaves.
class EarlyCopies : public ::testing::Test {
 protected:
  bool has_key(const Machine& machine) const {
    return machine.server.find(LogStage::key('d'), stage_.run.unix_ms()).is_present();
  }
  void hold_the_switch() {
    stage_.hook = [](Transmission& message) {
      message.delay += message.type == members::Proposal::kType ? Seconds(3) : Seconds(0);
    };
  }
  void add_mate() {
    ASSERT_TRUE(stage_.add(1, mate_));
    stage_.count_as_member(mate_);
    stage_.run_for(Seconds(3));
    ASSERT_TRUE(has_key(mate_) && !has_key(stage_.node(0)));
  }
  void set_use(Machine& machine, std::uint64_t used_bytes, std::uint64_t limit_bytes) {
    machine.server.limits = {.used_bytes = used_bytes, .limit_bytes = limit_bytes};
    machine.process->store().measure();
    stage_.run_for(Seconds(2));
  }

  MemberStage stage_{1};
  Machine& mate_ = stage_.start_rack_mate(stage_.node(0));
};

TEST_F(EarlyCopies, ANewcomerCopiesOnlyOnceItIsToBeAddedAndErasesIfItIsNot) {
  stage_.run_for(Seconds(5));
  EXPECT_FALSE(has_key(mate_));
  ASSERT_TRUE(stage_.add(1, mate_));
  ASSERT_TRUE(stage_.await("the copy", [&] { return has_key(mate_); }));
  stage_.cluster.kill(stage_.node(1));
  stage_.cluster.start(stage_.node(1));
  stage_.run_for(Seconds(35));
  EXPECT_EQ(stage_.report(0).generation, 1U);
  EXPECT_FALSE(has_key(mate_));
  add_mate();
  EXPECT_EQ(stage_.finish(), "");
}

TEST_F(EarlyCopies, ANewcomerSendsNoMoreStatusesThanAMember) {
  stage_.run_for(Seconds(5));
  std::size_t statuses = 0;
  stage_.hook = [&](const Transmission& message) {
    statuses += message.type == MessageType::Status ? 1 : 0;
  };
  stage_.run_for(Seconds(10));
  stage_.hook = nullptr;
  // Each of four nodes asks the three others once a second, and gets their replies.
  EXPECT_LE(statuses, 4U * 3 * 2 * 11);
}

TEST_F(EarlyCopies, AKeyThatIsDeletedAfterTheCopyStaysDeleted) {
  hold_the_switch();
  ASSERT_TRUE(stage_.add(1, mate_));
  ASSERT_TRUE(stage_.await("the copy", [&] { return has_key(mate_); }));
  stage_.ask(2, Command::Kind::Delete, "d");
  EXPECT_EQ(stage_.report(0).generation, 1U);
  stage_.count_as_member(mate_);
  EXPECT_EQ(stage_.finish(), "");
  EXPECT_FALSE(has_key(mate_));
}

TEST_F(EarlyCopies, AnHeirErasesItsCopyIfTheMemberStays) {
  add_mate();
  ASSERT_TRUE(mate_.engine()->command({Order::Leave}));
  ASSERT_TRUE(stage_.await("the copy", [&] { return has_key(stage_.node(0)); }));
  ASSERT_TRUE(mate_.engine()->command({Order::Join}));
  stage_.run_for(Seconds(3));
  EXPECT_EQ(stage_.report(0).generation, 2U);
  EXPECT_FALSE(has_key(stage_.node(0)));
  EXPECT_EQ(stage_.finish(), "");
}

TEST_F(EarlyCopies, AMemberStaysIfItsHeirRunsShortOfRoomUnlessItIsForced) {
  add_mate();
  set_use(stage_.node(0), 96, 100);
  ASSERT_TRUE(mate_.engine()->command({Order::Leave}));
  stage_.run_for(Seconds(1));
  EXPECT_EQ(mate_.engine()->report().condition, Condition::Serving);
  EXPECT_THAT(mate_.engine()->report().blocked_by, HasSubstr("has no room"));
  ASSERT_TRUE(mate_.engine()->command({Order::ForcedLeave}));
  stage_.run_for(Seconds(5));
  EXPECT_EQ(mate_.engine()->report().condition, Condition::Left);
  EXPECT_FALSE(has_key(mate_));
}

TEST_F(EarlyCopies, ANewcomerWithoutRoomJoinsOnceItHasSome) {
  set_use(mate_, 96, 100);
  ASSERT_TRUE(stage_.add(1, mate_));
  stage_.run_for(Seconds(3));
  EXPECT_THAT(stage_.report(1).notices.at(0).text, HasSubstr("no room"));
  set_use(mate_, 96, 1000);
  EXPECT_EQ(stage_.report(1).generation, 2U);
}

TEST_F(EarlyCopies, AnHeirThatHasLostDataSinceTheSwitchDoesNotCountItsPredecessor) {
  add_mate();
  stage_.hook = [](Transmission& message) {
    message.delay += message.type == MessageType::Digests ? Millis(500) : Millis(0);
  };
  ASSERT_TRUE(mate_.engine()->command({Order::Leave}));
  ASSERT_TRUE(stage_.await("the switch", [&] { return stage_.report(0).generation == 3; }));
  stage_.cluster.restart_store(stage_.node(0), stage_.node(0).server.image);
  stage_.run_for(Millis(200));
  stage_.cluster.kill(stage_.node(2));
  stage_.run_for(Seconds(10));
  EXPECT_THAT(stage_.report(0).blocked_by, HasSubstr("recovery needs"));
}

}  // namespace
}  // namespace kvferry::convergence::sim::early_copy_test
