// A node copies its keys before it owns them, and erases them if the change is given up.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/convergence/member_scenarios.h"

namespace kvferry::convergence::sim::early_copy_test {
namespace {

using base::Millis;
using base::Seconds;
using ::testing::HasSubstr;
using Order = OperatorCommand::Kind;

/// `mate` takes all keys from seat 0 when it joins, and gives them back when it leaves.
class EarlyCopies : public ::testing::Test {
 protected:
  bool has_key(const Machine& machine) const {
    return machine.server.find(LogStage::key('d'), stage.run.unix_ms()).is_present();
  }
  void hold_the_switch() {
    stage.hook = [](Transmission& message) {
      message.delay += message.type == members::Proposal::kType ? Seconds(3) : Seconds(0);
    };
  }
  void add_mate() {
    ASSERT_TRUE(stage.add(1, mate));
    stage.count_as_member(mate);
    stage.run_for(Seconds(3));
    ASSERT_TRUE(has_key(mate) && !has_key(stage.node(0)));
  }
  void set_use(Machine& machine, std::uint64_t used_bytes, std::uint64_t limit_bytes) {
    machine.server.limits = {.used_bytes = used_bytes, .limit_bytes = limit_bytes};
    machine.process->store().measure();
    stage.run_for(Seconds(2));
  }

  MemberStage stage{1};
  Machine& mate = stage.start_rack_mate(stage.node(0));
};

TEST_F(EarlyCopies, ANewcomerCopiesOnlyOnceItIsToBeAddedAndErasesIfItIsNot) {
  stage.run_for(Seconds(5));
  EXPECT_FALSE(has_key(mate));
  ASSERT_TRUE(stage.add(1, mate));
  ASSERT_TRUE(stage.await("the copy", [&] { return has_key(mate); }));
  stage.cluster.kill(stage.node(1));
  stage.cluster.start(stage.node(1));
  stage.run_for(Seconds(35));
  EXPECT_EQ(stage.report(0).generation, 1U);
  EXPECT_FALSE(has_key(mate));
  add_mate();
  EXPECT_EQ(stage.finish(), "");
}

TEST_F(EarlyCopies, AKeyThatIsDeletedAfterTheCopyStaysDeleted) {
  hold_the_switch();
  ASSERT_TRUE(stage.add(1, mate));
  ASSERT_TRUE(stage.await("the copy", [&] { return has_key(mate); }));
  stage.ask(2, Command::Kind::Delete, "d");
  EXPECT_EQ(stage.report(0).generation, 1U);
  stage.count_as_member(mate);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_FALSE(has_key(mate));
}

TEST_F(EarlyCopies, AnHeirErasesItsCopyIfTheMemberStays) {
  add_mate();
  ASSERT_TRUE(mate.engine()->command({Order::Leave}));
  ASSERT_TRUE(stage.await("the copy", [&] { return has_key(stage.node(0)); }));
  ASSERT_TRUE(mate.engine()->command({Order::Join}));
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.report(0).generation, 2U);
  EXPECT_FALSE(has_key(stage.node(0)));
  EXPECT_EQ(stage.finish(), "");
}

TEST_F(EarlyCopies, AMemberStaysIfItsHeirRunsShortOfRoomUnlessItIsForced) {
  add_mate();
  set_use(stage.node(0), 96, 100);
  ASSERT_TRUE(mate.engine()->command({Order::Leave}));
  stage.run_for(Seconds(1));
  EXPECT_EQ(mate.engine()->report().condition, Condition::Serving);
  EXPECT_THAT(mate.engine()->report().blocked_by, HasSubstr("has no room"));
  ASSERT_TRUE(mate.engine()->command({Order::ForcedLeave}));
  stage.run_for(Seconds(5));
  EXPECT_EQ(mate.engine()->report().condition, Condition::Left);
  EXPECT_FALSE(has_key(mate));
}

TEST_F(EarlyCopies, ANewcomerWithoutRoomJoinsOnceItHasSome) {
  set_use(mate, 96, 100);
  ASSERT_TRUE(stage.add(1, mate));
  stage.run_for(Seconds(3));
  EXPECT_THAT(stage.report(1).notices.at(0).text, HasSubstr("no room"));
  set_use(mate, 96, 1000);
  EXPECT_EQ(stage.report(1).generation, 2U);
}

TEST_F(EarlyCopies, AnHeirThatHasLostDataSinceTheSwitchDoesNotCountItsPredecessor) {
  add_mate();
  stage.hook = [](Transmission& message) {
    message.delay += message.type == MessageType::Digests ? Millis(500) : Millis(0);
  };
  ASSERT_TRUE(mate.engine()->command({Order::Leave}));
  ASSERT_TRUE(stage.await("the switch", [&] { return stage.report(0).generation == 3; }));
  stage.cluster.restart_store(stage.node(0), stage.node(0).server.image);
  stage.run_for(Millis(200));
  stage.cluster.kill(stage.node(2));
  stage.run_for(Seconds(10));
  EXPECT_THAT(stage.report(0).blocked_by, HasSubstr("recovery needs"));
}

}  // namespace
}  // namespace kvferry::convergence::sim::early_copy_test
