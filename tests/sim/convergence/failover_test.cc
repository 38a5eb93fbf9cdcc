// Failovers between datacenters in chosen situations. Seats 0 to 2 are in dc0, which orders at
// first.
#include <string>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::failover_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

constexpr Millis kOutage{40'000};

class TwoDatacenters : public LogStage {
 public:
  explicit TwoDatacenters(std::uint64_t seed, Millis lease = {})
      : LogStage(seed, layout_with(lease)) {
    cluster.ordering_datacenter.reset();
  }

  bool fail_over(MemberIndex seat,
                 OperatorCommand::Kind kind = OperatorCommand::Kind::ForcedFailover) {
    return node(seat).engine()->command({kind, seat < 3 ? "dc0" : "dc1"}) &&
           await("the failover", [&] { return !report(seat).ordering.is_moving; });
  }
  bool acknowledges(MemberIndex seat) {
    const Clients::Request& request = send(seat, Kind::Append);
    await("an answer", [&] { return request.outcome.has_value(); });
    return request.has_succeeded();
  }
  void split() {
    for (MemberIndex pair = 0; pair < 9; ++pair) {
      simulation.faults().cut(node(pair / 3), node(3 + (pair % 3)), kOutage);
    }
    run_for(Millis(100));
  }
  void restart_first_datacenter() {
    for (MemberIndex seat = 0; seat < 3; ++seat) {
      cluster.kill(node(seat));
    }
    simulation.start_all();
    run_for(Millis(3'000));
  }
  std::string heal_and_finish() {
    run_for(kOutage);
    return finish();
  }

 private:
  static Layout layout_with(Millis lease) {
    Layout layout = real_layout(3, 3);
    layout.settings.options.ordering_lease = lease;
    return layout;
  }
};

using Failovers = ::testing::TestWithParam<std::uint64_t>;

TEST_P(Failovers, APlannedOneFailsNoRequest) {
  for (const std::size_t racks : {1U, 2U, 3U}) {
    LogStage stage(GetParam(), real_layout(racks, racks));
    stage.cluster.ordering_datacenter.reset();
    for (const std::string target : {"dc1", "dc0"}) {
      ASSERT_TRUE(stage.node(0).engine()->command({OperatorCommand::Kind::Failover, target}));
      for (MemberIndex turn = 0; turn < 60; ++turn) {
        stage.ask(turn % (2 * racks), Kind::Append);
      }
      stage.simulation.await_serving();
      EXPECT_TRUE(stage.report(0).ranges.at(0).leader.starts_with(target));
    }
    EXPECT_EQ(stage.finish(), "") << racks;
  }
}

TEST_P(Failovers, ARemoteUpdateTakesOneRoundTripAndSurvivesAForcedOne) {
  constexpr Millis kOneWay{150};
  TwoDatacenters stage(GetParam());
  stage.ask(4, Kind::Append);
  stage.cluster.fabric().set_distance(kOneWay, 1'000'000);
  const base::SteadyTime began = stage.run.now();
  stage.ask(4, Kind::Append);
  EXPECT_LT(stage.run.now() - began, 3 * kOneWay);
  stage.split();
  stage.cluster.fabric().set_distance({}, 0);
  ASSERT_TRUE(stage.fail_over(3));
  EXPECT_TRUE(stage.acknowledges(5));
  EXPECT_EQ(stage.heal_and_finish(), "");
}

TEST_P(Failovers, ARestartedDatacenterIsFenced) {
  TwoDatacenters stage(GetParam());
  stage.ask(3, Kind::Append);
  stage.split();
  stage.restart_first_datacenter();
  EXPECT_FALSE(stage.fail_over(3, OperatorCommand::Kind::Failover));
  ASSERT_TRUE(stage.fail_over(3));
  EXPECT_TRUE(stage.acknowledges(4));
  EXPECT_FALSE(stage.acknowledges(0));
  EXPECT_EQ(stage.heal_and_finish(), "");
  EXPECT_TRUE(stage.acknowledges(0));
}

TEST_P(Failovers, AFrozenDatacenterIsFenced) {
  TwoDatacenters stage(GetParam());
  stage.split();
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    stage.node(seat).process->loop().freeze();
  }
  ASSERT_TRUE(stage.fail_over(3));
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    stage.node(seat).process->loop().thaw();
  }
  EXPECT_FALSE(stage.acknowledges(0));
  EXPECT_TRUE(stage.acknowledges(4));
  EXPECT_EQ(stage.heal_and_finish(), "");
}

TEST_P(Failovers, ANodeThatPausesDuringAWriteAcknowledgesItOnlyIfItsFenceIsLifted) {
  for (const bool is_split : {false, true}) {
    TwoDatacenters stage(GetParam(), Millis(3'000));
    stage.run_for(Millis(10'000));
    const auto loop = [&](MemberIndex seat) -> auto& { return stage.node(seat).process->loop(); };
    constexpr MemberIndex kLeader = 0;
    constexpr MemberIndex kFollower = 1;
    stage.ask(kFollower, Kind::Append);
    ASSERT_EQ(stage.report(0).ranges.at(0).leader, stage.report(kLeader).name);
    loop(kLeader).freeze();
    const Clients::Request& request = stage.send(kFollower, Kind::Append);
    stage.run_for(Millis(30));
    loop(kFollower).freeze();
    loop(kLeader).thaw();
    stage.run_for(Millis(500));
    if (is_split) {
      stage.split();
    }
    stage.run_for(Millis(3'000));
    ASSERT_FALSE(request.outcome.has_value());
    loop(kFollower).thaw();
    stage.await("an answer", [&] { return request.outcome.has_value(); });
    EXPECT_EQ(request.has_succeeded(), !is_split);
    EXPECT_EQ(stage.heal_and_finish(), "");
  }
}

TEST_P(Failovers, ALeaseEndsBeforeTheOtherSideBegins) {
  TwoDatacenters stage(GetParam(), Millis(3'000));
  stage.run_for(Millis(10'000));
  stage.ask(3, Kind::Append);
  stage.split();
  ASSERT_TRUE(stage.fail_over(3));
  EXPECT_FALSE(stage.acknowledges(0));
  EXPECT_TRUE(stage.acknowledges(4));
  EXPECT_EQ(stage.heal_and_finish(), "");
  stage.split();
  stage.run_for(Millis(3'000));
  EXPECT_FALSE(stage.acknowledges(4));
}

TEST_P(Failovers, WithoutALeaseOnlyAWholeRestartNeedsTheOperator) {
  TwoDatacenters stage(GetParam());
  stage.split();
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    stage.cluster.kill(stage.node(seat));
    stage.cluster.start(stage.node(seat));
    stage.run_for(Millis(4'000));
    EXPECT_TRUE(stage.acknowledges(seat));
  }
  stage.restart_first_datacenter();
  EXPECT_TRUE(stage.report(0).ordering.is_fenced);
  ASSERT_TRUE(stage.fail_over(0));
  EXPECT_TRUE(stage.acknowledges(1));
  EXPECT_EQ(stage.heal_and_finish(), "");
}

TEST_P(Failovers, AForcedOneContinuesFromTheLatestReplica) {
  for (MemberIndex behind = 3; behind < 6; ++behind) {
    TwoDatacenters stage(GetParam());
    stage.isolate(behind);
    stage.ask(0, Kind::Append, "ab", ring::Consistency::DcEachSafeQuorum);
    stage.split();
    stage.rejoin(behind);
    ASSERT_TRUE(stage.fail_over(behind));
    EXPECT_TRUE(stage.acknowledges(behind));
    EXPECT_EQ(stage.heal_and_finish(), "");
  }
}

TEST_P(Failovers, TheLaterWritesOfAnAbandonedDatacenterAreUndone) {
  TwoDatacenters stage(GetParam());
  stage.split();
  ASSERT_TRUE(stage.fail_over(3));
  stage.ask(3, Kind::Set);
  const Entry kept = stage.stored(3);
  stage.ask(0, Kind::Set);
  stage.ask(0, Kind::Set, "b");
  stage.run_for(kOutage);
  ASSERT_TRUE(stage.simulation.await_serving());
  for (MemberIndex seat = 0; seat < 6; ++seat) {
    EXPECT_TRUE(stage.stored(seat) == kept) << seat;
    EXPECT_FALSE(stage.stored(seat, 'b').is_present()) << seat;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, Failovers, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::failover_test
