// Files propose, and majorities decide. Where `status` gives advice, the test follows it.
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/convergence/member_scenarios.h"
#include "tests/sim/convergence/mistakes.h"

namespace kvferry::convergence::sim::files_test {
namespace {

using base::Seconds;
using ::testing::HasSubstr;
using ::testing::Not;
using Kind = Command::Kind;
using Verb = OperatorCommand::Kind;

using Files = ::testing::TestWithParam<std::uint64_t>;

std::string refusal_of(const base::Result<void>& result) {
  return result ? "" : result.error().text();
}

std::string notices_of(const Report& report) {
  std::string texts;
  for (const Notice& notice : report.notices) {
    texts += notice.text + "\n";
  }
  return texts;
}

void restart_with(LogStage& stage, MemberIndex seat, const std::string& ordering_datacenter) {
  stage.cluster.kill(stage.node(seat));
  stage.node(seat).ordering_in_file = ordering_datacenter;
  stage.cluster.start(stage.node(seat));
  stage.run_for(Seconds(15));
}

void lose(LogStage& stage, MemberIndex seat) {
  stage.cluster.kill(stage.node(seat));
  stage.node(seat).may_start = false;
}

/// Seats 0 to 2 are in dc0, which orders at first.
struct TwoDatacenters : LogStage {
  TwoDatacenters(std::uint64_t seed, std::size_t remote_racks)
      : LogStage(seed, real_layout(3, remote_racks)) {
    cluster.ordering_datacenter.reset();
  }
  void lose_first_datacenter() {
    for (MemberIndex seat = 0; seat < 3; ++seat) {
      lose(*this, seat);
    }
    run_for(Seconds(3));
  }
};

TEST_P(Files, OneFileNeverMovesTheOrderingDatacenter) {
  for (const std::size_t racks : {1U, 3U}) {
    TwoDatacenters stage(GetParam(), racks);
    restart_with(stage, 3, "dc1");
    EXPECT_THAT(notices_of(stage.report(0)), HasSubstr("has the ordering_datacenter dc1 in its"));
    EXPECT_EQ(stage.report(3).blocked_by, "");
    stage.ask(3, Kind::Append);
    stage.lose_first_datacenter();
    stage.run_for(Seconds(15));
    EXPECT_EQ(stage.report(3).ordering.failovers, 0U) << racks;
  }
}

TEST_P(Files, AFailoverNeedsTheNameInEveryReachableFileOfItsDatacenter) {
  for (const bool is_last_node_down : {false, true}) {
    TwoDatacenters stage(GetParam(), 3);
    restart_with(stage, 3, "dc1");
    restart_with(stage, 4, "dc1");
    EXPECT_EQ(stage.report(3).ordering.failovers, 0U);
    if (is_last_node_down) {
      lose(stage, 5);
      stage.run_for(Seconds(15));
    } else {
      restart_with(stage, 5, "dc1");
    }
    EXPECT_EQ(stage.report(3).ordering.datacenter, "dc1");
    stage.ask(3, Kind::Append, "d");
    EXPECT_EQ(stage.run.violation(), "");
  }
}

TEST_P(Files, EditedFilesNeverForceAFailover) {
  TwoDatacenters stage(GetParam(), 3);
  stage.lose_first_datacenter();
  for (MemberIndex seat = 3; seat < 6; ++seat) {
    restart_with(stage, seat, "dc1");
  }
  EXPECT_EQ(stage.report(3).ordering.failovers, 0U);
  EXPECT_THAT(stage.report(3).blocked_by, HasSubstr("`kvferry ring failover --force ADDRESS dc1`"));
  ASSERT_EQ(refusal_of(stage.node(3).engine()->command({Verb::ForcedFailover, "dc1"})), "");
  stage.run_for(Seconds(15));
  stage.ask(3, Kind::Append, "d");
  EXPECT_EQ(stage.run.violation(), "");
}

TEST_P(Files, OneOldFileDoesNotUndoAFailoverThatOthersHaveMade) {
  TwoDatacenters stage(GetParam(), 3);
  for (MemberIndex seat = 3; seat < 6; ++seat) {
    restart_with(stage, seat, "dc1");
  }
  ASSERT_EQ(stage.report(0).ordering.datacenter, "dc1");
  restart_with(stage, 3, "dc0");
  EXPECT_EQ(stage.report(0).ordering.datacenter, "dc1");

  EXPECT_THAT(notices_of(stage.report(0)), HasSubstr("`kvferry ring failover ADDRESS dc0`"));
  ASSERT_EQ(refusal_of(stage.node(0).engine()->command({Verb::Failover, "dc0"})), "");
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(notices_of(stage.report(0)), "");
}

TEST_P(Files, StatusNamesTheFailoverOnceTheOrderingDatacenterIsDead) {
  TwoDatacenters stage(GetParam(), 3);
  stage.lose_first_datacenter();
  EXPECT_THAT(stage.report(3).blocked_by, HasSubstr("`kvferry ring failover --force ADDRESS dc1`"));
  ASSERT_EQ(refusal_of(stage.node(3).engine()->command({Verb::ForcedFailover, "dc1"})), "");
  stage.run_for(Seconds(15));
  stage.ask(4, Kind::Append, "d");
  EXPECT_EQ(stage.run.violation(), "");
}

TEST_P(Files, AFailoverThatLosesADatacenterMidwayCanBeForced) {
  TwoDatacenters stage(GetParam(), 3);
  ASSERT_EQ(refusal_of(stage.node(3).engine()->command({Verb::Failover, "dc1"})), "");
  stage.lose_first_datacenter();
  EXPECT_THAT(stage.report(3).blocked_by, HasSubstr("run `failover` with --force"));
  ASSERT_EQ(refusal_of(stage.node(3).engine()->command({Verb::ForcedFailover, "dc1"})), "");
  stage.run_for(Seconds(15));
  stage.ask(4, Kind::Append, "d");
  EXPECT_EQ(stage.run.violation(), "");
}

TEST_P(Files, ASurvivorIsToldToRemoveOrReplaceByForce) {
  for (const bool replaces : {false, true}) {
    MemberStage stage(GetParam());
    lose(stage, 1);
    lose(stage, 2);
    stage.run_for(Seconds(3));
    const std::string advice = stage.report(0).blocked_by;
    EXPECT_THAT(advice, HasSubstr(replaces ? "ring add --force" : "ring remove --force"));
    EXPECT_THAT(refusal_of(stage.node(0).engine()->command({Verb::Force})), HasSubstr(advice));
    for (const MemberIndex seat : {1U, 2U}) {
      Machine& lost = stage.node(seat);
      EXPECT_EQ(refusal_of(replaces ? stage.add(0, stage.start_newcomer(&lost), true)
                                    : stage.remove(0, lost, true)),
                "");
      stage.run_for(Seconds(5));
    }
    EXPECT_TRUE(stage.acknowledges(stage.node(0))) << stage.report(0).blocked_by;
  }
}

TEST_P(Files, EachOfTwoRacksIsToldToStopTheOtherBeforeReplacingIt) {
  MemberStage stage(GetParam(), 2);
  stage.set_cut(stage.node(0), stage.node(1), true);
  stage.run_for(Seconds(3));
  for (const MemberIndex seat : {0U, 1U}) {
    EXPECT_THAT(stage.report(seat).blocked_by, HasSubstr("stopped and not just cut off"));
  }
}

TEST_P(Files, TheFirstSurvivorThatIsForcedNamesTheSecond) {
  MemberStage stage(GetParam());
  lose(stage, 2);
  for (const MemberIndex seat : {0U, 1U}) {
    stage.cluster.restart_store(stage.node(seat), stage.node(seat).server.image);
  }
  stage.run_for(Seconds(3));
  EXPECT_THAT(stage.report(0).blocked_by, HasSubstr("`kvferry ring force`"));
  ASSERT_EQ(refusal_of(stage.node(0).engine()->command({Verb::Force})), "");
  stage.run_for(Seconds(5));
  EXPECT_THAT(stage.report(0).blocked_by, HasSubstr("force` on " + stage.report(1).name));
  ASSERT_EQ(refusal_of(stage.node(1).engine()->command({Verb::Force})), "");
  stage.run_for(Seconds(5));
  EXPECT_TRUE(stage.acknowledges(stage.node(0))) << stage.report(0).blocked_by;
}

/// Seats 0 and 1 acknowledge a write. Then 1 restarts empty, while a firewall rejects calls to 0.
TEST_P(Files, ARefusedConnectionDoesNotShowThatACacheHasLostItsData) {
  Layout layout = real_layout();
  layout.keeps_records = false;
  LogStage stage(GetParam(), layout);
  stage.isolate(2);
  stage.ask(0, Kind::Append);
  Fabric& fabric = stage.cluster.fabric();
  const auto set_wall = [&](auto change) {
    for (const MemberIndex seat : {1U, 2U}) {
      const std::size_t first = stage.node(0).address.machine;
      const std::size_t other = stage.node(seat).address.machine;
      (fabric.*change)(Fabric::Barrier::Connections, other, first);
      (fabric.*change)(Fabric::Barrier::Connections, first, other);
    }
  };
  set_wall(&Fabric::block);
  stage.cluster.kill(stage.node(1));
  stage.cluster.restart_store(stage.node(1), {});
  stage.cluster.start(stage.node(1));
  stage.rejoin(2);
  stage.run_for(Seconds(10));
  EXPECT_THAT(stage.report(1).blocked_by, HasSubstr("recovery needs " + stage.report(0).name));
  set_wall(&Fabric::unblock);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Files, ACacheThatHasLostItsMajorityReturnsOnceThePeersAnswerEmpty) {
  Layout layout = real_layout();
  layout.keeps_records = false;
  LogStage stage(GetParam(), layout);
  for (const MemberIndex seat : {0U, 1U}) {
    stage.cluster.kill(stage.node(seat));
    stage.cluster.restart_store(stage.node(seat), {});
  }
  stage.simulation.start_all();
  ASSERT_TRUE(stage.simulation.await_serving()) << stage.run.violation();
  EXPECT_TRUE(stage.stored(0, 'd').is_present());
}

TEST_P(Files, AMistypedReplacementWaitsAndTheRightOneIsAdded) {
  MemberStage stage(GetParam());
  lose(stage, 2);
  Machine& typo = stage.start_newcomer();
  ASSERT_EQ(refusal_of(stage.add(0, typo)), "");
  stage.run_for(Seconds(5));
  EXPECT_EQ(stage.report(0).generation, 1U);
  EXPECT_THAT(notices_of(stage.report(0)), HasSubstr("give it that member's rack and tokens"));
  stage.cluster.kill(typo);
  Machine& successor = stage.start_newcomer(&stage.node(2));
  ASSERT_EQ(refusal_of(stage.add(0, successor)), "");
  stage.count_as_member(successor, &stage.node(2));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Files, ASecondNewcomerWaitsUntilTheFirstHasItsKeys) {
  MemberStage stage(GetParam());
  Machine& first = stage.start_newcomer();
  Machine& second = stage.start_newcomer();
  stage.hook = [&](Transmission& message) {
    if (message.type == MessageType::Digests && message.from == first.address.machine) {
      message.delay += Seconds(5);
    }
  };
  ASSERT_EQ(refusal_of(stage.add(0, first)), "");
  stage.await("the first addition", [&] { return stage.report(0).generation == 2; });
  ASSERT_EQ(refusal_of(stage.add(0, second)), "");
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.report(0).generation, 2U);
  EXPECT_THAT(notices_of(stage.report(0)), HasSubstr("one at a time"));
  EXPECT_TRUE(stage.acknowledges(stage.node(0)));

  stage.hook = {};
  stage.count_as_member(first);
  stage.simulation.await_serving();
  ASSERT_EQ(refusal_of(stage.add(0, second)), "");
  stage.count_as_member(second);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_THAT(notices_of(stage.report(0)), Not(HasSubstr("one at a time")));
}

TEST_P(Files, ANewRingWithoutAUsableOrderingDatacenterServesOnceItsFilesNameOne) {
  for (const std::string wrong : {"", "nowhere"}) {
    Statistics statistics;
    sim::Run run(GetParam(), statistics);
    Simulation simulation(run, real_layout(2, 1), {"a"});
    Cluster& cluster = simulation.cluster();
    for (Machine* const machine : cluster.members()) {
      machine->ordering_in_file = wrong;
    }
    simulation.start_all();
    run.world().run_for(Seconds(10));
    EXPECT_THAT(cluster.machine(0).engine()->report().blocked_by,
                HasSubstr(wrong.empty() ? "set ordering_datacenter" : "correct it"));
    for (Machine* const machine : cluster.members()) {
      cluster.kill(*machine);
      machine->ordering_in_file.reset();
    }
    simulation.start_all();
    ASSERT_TRUE(simulation.await_serving()) << wrong << ": " << run.violation();
    simulation.probe();
    EXPECT_EQ(run.violation(), "") << wrong;
  }
}

TEST_P(Files, ANodeBehindAFirewallServesOnceThatAdmitsItsPeers) {
  LogStage stage(GetParam(), real_layout());
  const auto set_wall = [&](auto change) {
    for (const MemberIndex seat : {0U, 1U}) {
      (stage.cluster.fabric().*change)(Fabric::Barrier::Connections,
                                       stage.node(seat).address.machine,
                                       stage.node(2).address.machine);
    }
  };
  set_wall(&Fabric::block);
  stage.run_for(Seconds(5));
  EXPECT_THAT(stage.report(2).blocked_by, HasSubstr("check that its firewall admits them"));
  set_wall(&Fabric::unblock);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Files, TheSurvivorOfTwoIsToldToReplaceOrRemoveTheOther) {
  MemberStage stage(GetParam(), 2);
  lose(stage, 1);
  stage.run_for(Seconds(3));
  EXPECT_THAT(stage.report(0).blocked_by, HasSubstr("`kvferry ring add` or take it out"));
  ASSERT_EQ(refusal_of(stage.remove(0, stage.node(1), true)), "");
  stage.run_for(Seconds(5));
  EXPECT_TRUE(stage.acknowledges(stage.node(0))) << stage.report(0).blocked_by;
}

INSTANTIATE_TEST_SUITE_P(Seeds, Files, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::files_test
