// A drill's decisions reach the ring neither through a node without data, nor through a process
// whose store is replaced.
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/convergence/forks.h"
#include "tests/sim/convergence/member_scenarios.h"

namespace kvferry::convergence::sim::drill_test {
namespace {

using base::Seconds;
using Kind = Command::Kind;
using Drills = ::testing::TestWithParam<std::uint64_t>;

/// A ring whose key has been written since the snapshots. No drill removes the machines from 2 on.
struct DrilledRing : MemberStage {
  DrilledRing(std::uint64_t seed, std::size_t racks) : MemberStage(seed, racks) {
    forks.take_snapshots();
    ask(0, Kind::Append);
    run_for(Seconds(4));
  }
  /// Leaves the host stopped, with the drill's volume.
  void prepare_host(Fork fork) {
    forks.make(fork, host);
    cluster.kill(host);
  }
  void restart_empty(Machine& machine) {
    cluster.kill(machine);
    cluster.restart_store(machine, {});
    cluster.start(machine);
  }
  void expect_unchanged() {
    EXPECT_EQ(right.engine()->report().generation, 1U);
    EXPECT_TRUE(right.server.find(key('a'), run.unix_ms()).is_present());
  }

  Forks forks{run, simulation};
  Machine& right = cluster.machine(1);
  Machine& host = cluster.machine(2);
  Machine& empty = *cluster.members().back();
};

TEST_P(Drills, AnEmptyNodeTakesNothingFromAHostThatIsNotOutvotedYet) {
  for (const Fork fork : {Fork::DrillWithRemoval, Fork::DrillWithForce, Fork::DrillWithFlush}) {
    DrilledRing stage(GetParam(), 5);
    stage.prepare_host(fork);
    stage.cluster.kill(stage.empty);
    stage.set_apart(stage.host, true, &stage.empty);
    stage.cluster.start(stage.host);
    stage.restart_empty(stage.empty);
    stage.run_for(Seconds(10));
    stage.expect_unchanged();
    EXPECT_EQ(stage.empty.engine()->report().generation, 1U);
    EXPECT_TRUE(stage.empty.server.find(LogStage::key('a'), stage.run.unix_ms()).is_present());

    stage.set_apart(stage.host, false, &stage.empty);
    stage.run_for(Seconds(3));
    stage.host.is_outsider = false;
    if (all_ask_for_a_choice(stage.cluster)) {  // Otherwise the store has recovered by itself.
      choose_history_of(stage.run, stage.right);
    }
    EXPECT_EQ(stage.finish(), "") << static_cast<int>(fork);
  }
}

TEST_P(Drills, AnEmptyNodeThatHasMetOnlyTheHostPassesNothingOn) {
  for (const Fork fork : {Fork::DrillWithRemoval, Fork::DrillWithForce}) {
    DrilledRing stage(GetParam(), 5);
    stage.prepare_host(fork);
    stage.set_apart(stage.empty, true);
    stage.set_apart(stage.host, true, &stage.empty);
    stage.cluster.start(stage.host);
    stage.restart_empty(stage.empty);
    stage.await("the drill's list", [&] { return stage.empty.engine()->report().generation > 1; });
    stage.set_apart(stage.empty, false);
    stage.run_for(Seconds(5));
    stage.expect_unchanged();
    EXPECT_TRUE(stage.acknowledges(stage.right));

    stage.set_apart(stage.host, false, &stage.empty);
    stage.run_for(Seconds(5));
    stage.expect_unchanged();
    choose_history_of(stage.run, stage.right);
    stage.run_for(Seconds(5));
    if (fork == Fork::DrillWithRemoval) {
      EXPECT_THAT(stage.right.engine()->report().blocked_by,
                  ::testing::HasSubstr("stop that node, give it an empty store"));
      stage.restart_empty(stage.empty);
    }
    stage.host.is_outsider = false;
    EXPECT_EQ(stage.finish(), "") << static_cast<int>(fork);
    stage.expect_unchanged();
  }
}

TEST_P(Drills, ANodeThatHasNoMarksOfTheHostCanBeChosen) {
  DrilledRing stage(GetParam(), 5);
  stage.prepare_host(Fork::DrillWithRemoval);
  stage.restart_empty(stage.empty);
  stage.run_for(Seconds(5));
  stage.cluster.start(stage.host);
  stage.run_for(Seconds(5));
  choose_history_of(stage.run, stage.empty);
  stage.host.is_outsider = false;
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Drills, ANewcomerPassesNoListOn) {
  DrilledRing stage(GetParam(), 3);
  stage.prepare_host(Fork::DrillWithForce);
  stage.set_apart(stage.host, true);
  stage.cluster.start(stage.host);
  Machine& newcomer = stage.cluster.add_machine(0, "new");
  newcomer.is_outsider = true;
  newcomer.seeds = {stage.host.node};
  stage.cluster.start(newcomer);
  stage.await("the drill's list", [&] { return newcomer.engine()->report().generation > 1; });
  stage.cluster.announce(stage.right);
  stage.run_for(Seconds(5));
  stage.expect_unchanged();
  EXPECT_TRUE(stage.acknowledges(stage.right));
}

TEST_P(Drills, AProcessTakesNoListFromAStoreThatReplacesItsOwn) {
  DrilledRing stage(GetParam(), 3);
  stage.forks.make(Fork::DrillWithForce, stage.host, false);
  stage.run_for(Seconds(5));
  stage.expect_unchanged();
  stage.forks.resolve();
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Drills, ARingWithoutLogsTakesNoneFromAStoreThatReplacesThatOfAProcess) {
  Layout layout = real_layout(3, 1);
  layout.settings.options.ordering_datacenter = ring::kLocalOrdering;
  LogStage stage(GetParam(), layout);
  Forks forks(stage.run, stage.simulation);
  forks.take_snapshots();
  forks.make(Fork::DrillWithForce, stage.node(0), false);  // Its ring of one has logs.
  stage.run_for(Seconds(5));
  forks.resolve();
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Drills, AForcedFailoverOfADrillMovesNothing) {
  for (const std::size_t racks : {1U, 3U}) {
    for (const bool restarts_node : {true, false}) {
      LogStage stage(GetParam(), real_layout(3, racks));
      Forks forks(stage.run, stage.simulation);
      forks.take_snapshots();
      stage.ask(0, Kind::Append);
      forks.make(Fork::DrillWithFailover, stage.node(3), restarts_node);
      stage.run_for(Seconds(5));
      EXPECT_EQ(stage.report(0).ordering.failovers, 0U);
      stage.ask(1, Kind::Append);
      forks.resolve();
      EXPECT_EQ(stage.finish(), "") << racks << " racks, restart " << restarts_node;
      EXPECT_EQ(stage.report(3).ordering.datacenter, "dc0");
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, Drills, ::testing::Values(1U, 2U, 3U, 4U));

}  // namespace
}  // namespace kvferry::convergence::sim::drill_test
