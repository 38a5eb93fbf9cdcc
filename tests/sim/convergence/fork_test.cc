// Stores with another history: the choices of an operator, and the rings that must raise no alarm.
#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/forks.h"

namespace kvferry::convergence::sim::fork_test {
namespace {

using base::Millis;
using Kind = Command::Kind;
using Histories = ::testing::TestWithParam<std::uint64_t>;

std::uint64_t count(LogStage& stage, std::uint64_t Counters::* counter) {
  std::uint64_t sum = 0;
  for (const Machine* const machine : stage.cluster.members()) {
    sum += machine->engine() == nullptr ? 0 : machine->engine()->report().counters.*counter;
  }
  return sum;
}

/// Keeps the leader away until the running nodes have given up on their log, and founded another.
void found_new_log(LogStage& stage) {
  const std::uint64_t before = count(stage, &Counters::logs_founded);
  stage.drops = [](const Sent& sent) { return !sent.is<log::Submission>(); };
  stage.await("a new log", [&] { return count(stage, &Counters::logs_founded) > before; });
  stage.drops = {};
  stage.await("its leader", [&] { return stage.cluster.leader() != nullptr; });
  stage.run_for(Millis(200));
}

void await_advice(LogStage& stage) {
  stage.await("advice on every node", [&] { return all_ask_for_a_choice(stage.cluster); });
}

TEST_P(Histories, AReplicaReturnsAfterTwentyElectionsAndTwoFoundings) {
  LogStage stage(GetParam(), real_layout());
  stage.cluster.ledger().guards_commits = true;
  stage.ask(2, Kind::Append);
  stage.cluster.kill(stage.node(2));
  for (int election = 1; election <= 20 && !stage.run.has_failed(); ++election) {
    Machine& leader = *stage.cluster.leader();
    stage.cluster.kill(leader);
    stage.cluster.start(leader);
    stage.await("a leader", [&] { return stage.cluster.leader() != nullptr; });
    stage.ask(0, Kind::Append);
    if (election % 8 == 0) {
      found_new_log(stage);
    }
  }
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(count(stage, &Counters::store_resets), 0U);
}

TEST_P(Histories, AnIntactReplicaJoinsNoLogThatAStaleMajorityHasFounded) {
  LogStage stage(GetParam(), real_layout());
  form_stale_majority(stage);
  found_new_log(stage);
  const Entry acknowledged = stage.stored(0);
  stage.cluster.start(stage.node(0));
  await_advice(stage);
  stage.run_for(Millis(5'000));
  EXPECT_TRUE(stage.stored(0) == acknowledged);
  choose_history_of(stage.run, stage.node(0));
  stage.run_for(Millis(1'000));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Histories, TheOperatorMayChooseTheStaleMajority) {
  LogStage stage(GetParam(), real_layout());
  form_stale_majority(stage);
  stage.ask(1, Kind::Set, "b");
  stage.cluster.start(stage.node(0));
  await_advice(stage);
  stage.run_for(Millis(3'000));
  stage.ask(2, Kind::Set, "c");  // The majority serves meanwhile.
  stage.cluster.ledger().guards_commits = false;
  const Entry stale = stage.stored(1);
  choose_history_of(stage.run, stage.node(1 + (GetParam() % 2)));
  stage.run_for(Millis(1'000));
  ASSERT_TRUE(stage.simulation.await_serving()) << stage.run.violation();
  EXPECT_TRUE(stage.stored(0) == stale);
  EXPECT_TRUE(stage.stored(0, 'b').is_present() && stage.stored(0, 'c').is_present());
  EXPECT_FALSE(all_ask_for_a_choice(stage.cluster));
}

TEST_P(Histories, ACopyReplacesTheWritesOfAnotherTermWithTheSameNumber) {
  // Without the safeguard, the returning replica acts as if its entries had not been committed.
  Layout layout = real_layout();
  layout.settings.removed_for_test = Safeguard::KnownCommits;
  LogStage stage(GetParam(), layout);
  form_stale_majority(stage);
  stage.cluster.ledger().guards_commits = false;
  stage.cluster.start(stage.node(0));
  stage.run_for(Millis(3'000));
  ASSERT_TRUE(stage.simulation.await_serving()) << stage.run.violation();
  EXPECT_TRUE(stage.stored(0) == stage.stored(1) && stage.stored(0) == stage.stored(2));
}

TEST_P(Histories, TheLastRightStoreIsKeptAndCanBeChosen) {
  LogStage stage(GetParam(), real_layout());
  Forks forks(stage.run, stage.simulation);
  forks.take_snapshots();
  stage.ask(0, Kind::Append);
  stage.run_for(Millis(4'000));
  const auto fork = stage.run.one_of({Fork::DrillWithElections, Fork::DrillWithFlush});
  std::vector<StoreImage> volumes = forks.run_drill(fork, stage.node(1));
  const Entry acknowledged = stage.stored(0);
  stage.cluster.kill(stage.node(2));
  for (const MemberIndex seat : {1U, 2U}) {
    forks.put_back(stage.node(seat), volumes.at(stage.node(seat).address.machine));
  }
  await_advice(stage);
  stage.run_for(Millis(15'000));  // The connections to the earlier processes time out.
  EXPECT_TRUE(stage.stored(0) == acknowledged);
  choose_history_of(stage.run, stage.node(0));
  stage.run_for(Millis(1'000));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Histories, ADrillDoesNotOverruleARingThatHasNotRunSinceItsSnapshots) {
  LogStage stage(GetParam(), real_layout());
  Forks forks(stage.run, stage.simulation);
  stage.ask(0, Kind::Append);
  forks.take_snapshots();
  stage.simulation.stop_all();
  const std::vector<StoreImage> volumes = forks.run_drill(Fork::DrillWithFlush, stage.node(0));
  forks.put_back(stage.node(0), volumes.at(stage.node(0).address.machine));
  stage.simulation.start_all();
  await_advice(stage);
  choose_history_of(stage.run, stage.node(1));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Histories, SnapshotsOfAllStoresFromDifferentMomentsNeedNoOperator) {
  LogStage stage(GetParam(), real_layout());
  std::vector<StoreImage> snapshots;
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    stage.run_for(Millis(3'000));
    stage.ask(seat, Kind::Append);
    snapshots.push_back(stage.node(seat).server.image);
  }
  stage.simulation.stop_all();
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    stage.node(seat).server.image = snapshots[seat];
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Histories, ARingOfTwoRacksTakesASnapshotAsBefore) {
  LogStage stage(GetParam(), real_layout(2));
  Forks forks(stage.run, stage.simulation);
  forks.take_snapshots();
  stage.ask(0, Kind::Append);
  forks.make(Fork::RolledBack, stage.node(1));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Histories, StoresOfFormatThreeBeginToGuardTheirCommits) {
  LogStage stage(GetParam(), real_layout());
  stage.cluster.ledger().guards_commits = true;
  const auto has_format_four = [](const Machine* machine) {
    return machine->saved_state().value_or(NodeState()).trace.has_value();
  };
  stage.simulation.stop_all();
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.image.use_earlier_format(true);
  }
  EXPECT_TRUE(std::ranges::none_of(stage.cluster.members(), has_format_four));
  stage.simulation.start_all();
  stage.simulation.await_serving();
  stage.run_for(Millis(1'000));
  EXPECT_TRUE(std::ranges::all_of(stage.cluster.members(), has_format_four));
  stage.ask(0, Kind::Append);
  stage.run_for(Millis(1'000));
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    EXPECT_TRUE(stage.node(seat).server.image.knows_committed(stage.stored(seat).version));
  }
  EXPECT_EQ(stage.finish(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, Histories, ::testing::Range(std::uint64_t{1}, std::uint64_t{7}));

}  // namespace
}  // namespace kvferry::convergence::sim::fork_test
