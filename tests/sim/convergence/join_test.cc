// One host fails while the members change, or cannot be reached. Where `status` gives advice, the
// test follows it.
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/convergence/member_scenarios.h"

namespace kvferry::convergence::sim::join_test {
namespace {

using base::Millis;
using base::Seconds;
using ::testing::HasSubstr;
using Kind = Command::Kind;
using Joins = ::testing::TestWithParam<std::uint64_t>;

void await_advice(LogStage& stage, MemberIndex seat, const std::string& words) {
  stage.await("the advice: " + words,
              [&] { return stage.report(seat).blocked_by.find(words) != std::string::npos; });
}

void set_dialing(LogStage& stage, MemberIndex from, MemberIndex to, bool is_possible) {
  const auto change = is_possible ? &Fabric::unblock : &Fabric::block;
  (stage.cluster.fabric().*change)(Fabric::Barrier::Connections, stage.node(from).address.machine,
                                   stage.node(to).address.machine);
}

/// The member in seat `victim` stops while messages of the type `held` are under way.
void lose_member_during_join(MemberStage& stage, Machine& newcomer, MemberIndex victim,
                             MessageType held) {
  stage.ask(1, Kind::Append);
  stage.hook = [held](Transmission& message) {
    message.delay += message.type == held ? Millis(300) : Millis(0);
  };
  ASSERT_TRUE(stage.add(1, newcomer));
  stage.await("the addition", [&] { return stage.report(1).generation == 2; });
  stage.run_for(Millis(200));
  ASSERT_FALSE(newcomer.is_whole());
  stage.cluster.kill(stage.node(victim));
  stage.hook = {};
  stage.count_as_member(newcomer);
  stage.run_for(Seconds(5));
  EXPECT_TRUE(newcomer.is_whole()) << newcomer.engine()->report().blocked_by;
  stage.ask(1, Kind::Append);
  EXPECT_EQ(stage.finish(), "") << "seat " << victim;
}

TEST_P(Joins, ANodeThatJoinsARackOutlastsTheFailureOfAnotherOwner) {
  for (const MessageType held : {MessageType::Survey, MessageType::Digests}) {
    for (const auto& [mate, victim] : {std::pair(0U, 2U), std::pair(2U, 0U)}) {
      MemberStage stage(GetParam());
      Machine& newcomer = stage.start_rack_mate(stage.node(mate));
      lose_member_during_join(stage, newcomer, victim, held);
    }
  }
}

TEST_P(Joins, AFurtherRackOutlastsTheFailureOfAMember) {
  for (const MessageType held : {MessageType::Survey, MessageType::Digests}) {
    for (const MemberIndex victim : {0U, 2U}) {
      MemberStage stage(GetParam());
      lose_member_during_join(stage, stage.start_newcomer(), victim, held);
    }
  }
}

TEST_P(Joins, ThePreviousOwnerCountsOnlyIfNeitherItNorTheNewcomerHasLostData) {
  for (const bool is_newcomer_hit : {false, true}) {
    MemberStage stage(GetParam());
    Machine& newcomer = stage.start_rack_mate(stage.node(0));
    stage.hook = [](Transmission& message) {
      message.delay += message.type == MessageType::Digests ? Millis(500) : Millis(0);
    };
    ASSERT_TRUE(stage.add(1, newcomer));
    stage.await("the addition", [&] { return stage.report(0).generation == 2; });
    stage.run_for(Millis(100));
    Machine& restarted = is_newcomer_hit ? newcomer : stage.node(0);
    stage.cluster.restart_store(restarted, restarted.server.image);
    stage.run_for(Millis(200));
    stage.cluster.kill(stage.node(2));
    stage.run_for(Seconds(10));
    EXPECT_THAT(newcomer.engine()->report().blocked_by, HasSubstr("recovery needs"));
    stage.count_as_member(newcomer);
    EXPECT_EQ(stage.finish(), "");
  }
}

/// Seat 2 misses a write. After seat 0 has begun to leave, it is half of the racks by itself.
TEST_P(Joins, HalfOfTheRacksTakeNoUpdateBeforeTheyHaveTheLogThatFollowsALeave) {
  Layout layout = real_layout();
  layout.settings.horizon_lag = Millis(500);
  LogStage stage(GetParam(), layout);
  stage.run_for(Seconds(3));
  stage.only_candidate = 0;  // That also keeps the nodes from founding a log.
  stage.isolate(2);
  stage.ask(0, Kind::Append);
  ASSERT_TRUE(stage.node(0).engine()->command({OperatorCommand::Kind::Leave}));
  stage.run_for(Seconds(3));
  ASSERT_FALSE(stage.stored(2).is_present());
  stage.cluster.kill(stage.node(1));
  stage.run_for(Millis(100));
  const Clients::Request& update = stage.send(2, Kind::Append, "a", ring::Consistency::DcOne);
  stage.await("an answer", [&] { return update.outcome.has_value(); });
  EXPECT_FALSE(update.has_succeeded());
}

TEST_P(Joins, ANodeThatRestartsUnnoticedBehindAFirewallIsNotReplaced) {
  LogStage stage(GetParam(), real_layout());
  stage.run_for(Seconds(3));
  stage.cluster.kill(stage.node(2), false);
  stage.cluster.start(stage.node(2));
  stage.run_for(Millis(50));
  set_dialing(stage, 0, 2, false);
  set_dialing(stage, 1, 2, false);
  stage.run_for(Seconds(15));
  EXPECT_NE(stage.report(2).condition, Condition::Replaced);
  stage.ask(2, Kind::Append);
  set_dialing(stage, 0, 2, true);
  set_dialing(stage, 1, 2, true);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Joins, AMemberWithAnotherListTakesTheRightOneOnceItCanConnect) {
  MemberStage stage(GetParam(), 4);
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    set_dialing(stage, 3, seat, false);
  }
  Machine& newcomer = stage.start_rack_mate(stage.node(0));
  ASSERT_TRUE(stage.add(0, newcomer));
  stage.run_for(Seconds(10));
  EXPECT_THAT(stage.report(1).blocked_by,
              HasSubstr("has another list of members than this node; wait a moment, and if that "
                        "lasts, check that the two can connect"));
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    set_dialing(stage, 3, seat, true);
  }
  stage.count_as_member(newcomer);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Joins, ANewRingServesOnceAllSeedsNameAllMembers) {
  Statistics statistics;
  sim::Run run(GetParam(), statistics);
  Simulation simulation(run, real_layout(), {"a"});
  Cluster& cluster = simulation.cluster();
  Machine& uninformed = cluster.machine(0);
  uninformed.seeds = {cluster.machine(1).node};
  simulation.start_all();
  run.world().run_for(Seconds(10));
  EXPECT_THAT(uninformed.engine()->report().blocked_by, HasSubstr("knows other members"));
  uninformed.seeds.reset();
  cluster.announce(uninformed);
  ASSERT_TRUE(simulation.await_serving()) << run.violation();
  simulation.probe();
  EXPECT_EQ(run.violation(), "");
}

TEST_P(Joins, AHandoverGoesOnOnceTheOwnerThatItNamesIsUp) {
  LogStage stage(GetParam(), real_layout(4));
  ASSERT_TRUE(stage.node(3).engine()->command({OperatorCommand::Kind::Leave}));
  stage.await("the change", [&] { return stage.report(3).generation == 2; });
  const std::string name = stage.report(1).name;
  stage.cluster.kill(stage.node(1));
  stage.run_for(Seconds(5));
  await_advice(stage, 3, "the handover waits until " + name);
  EXPECT_TRUE(stage.stored(3, 'd').is_present());
  stage.cluster.start(stage.node(1));
  stage.await("the departure", [&] { return stage.report(3).condition == Condition::Left; });
  stage.cluster.kill(stage.node(3));
  stage.node(3).is_retired = true;
  EXPECT_EQ(stage.finish(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, Joins, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::join_test
