// What `kvferry ring force` does on nodes that are no voters, and how long the command lasts.
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/convergence/forks.h"
#include "tests/sim/convergence/member_scenarios.h"

namespace kvferry::convergence::sim::choice_test {
namespace {

using base::Seconds;
using Kind = Command::Kind;
using Choices = ::testing::TestWithParam<std::uint64_t>;

void await_advice(LogStage& stage) {
  stage.await("advice on every node", [&] { return all_ask_for_a_choice(stage.cluster); });
}

std::uint64_t count_foundings(LogStage& stage) {
  std::uint64_t count = 0;
  for (const Machine* const machine : stage.cluster.members()) {
    count += machine->engine()->report().counters.logs_founded;
  }
  return count;
}

TEST_P(Choices, AHandoverKeepsADisputedRangeUntilTheOperatorChooses) {
  for (const bool keeps_intact_history : {true, false}) {
    MemberStage stage(GetParam());
    form_stale_majority(stage);
    const Entry acknowledged = stage.stored(0);
    const Entry stale = stage.stored(1);
    Machine& newcomer = stage.start_rack_mate(stage.node(0));
    ASSERT_TRUE(stage.add(1, newcomer));
    stage.await("the newcomer's keys", [&] { return newcomer.is_whole(); });
    stage.count_as_member(newcomer);
    stage.run_for(Seconds(3));
    stage.cluster.start(stage.node(0));
    await_advice(stage);
    stage.run_for(Seconds(10));
    EXPECT_TRUE(stage.stored(0) == acknowledged);

    stage.cluster.ledger().guards_commits = false;
    // The small range that stays on seat 0 has two histories too.
    choose_history_of(stage.run, stage.node(keeps_intact_history ? 0 : 1));
    stage.await("the handover", [&] { return !stage.stored(0).is_present(); });
    ASSERT_TRUE(stage.simulation.await_serving()) << stage.run.violation();
    EXPECT_TRUE(newcomer.server.find(LogStage::key('a'), stage.run.unix_ms()) == stage.stored(2));
    EXPECT_TRUE(stage.stored(2) == (keeps_intact_history ? acknowledged : stale));
  }
}

TEST_P(Choices, AReplicaInAnotherDatacenterCanBeChosen) {
  LogStage stage(GetParam(), real_layout(3, 2));
  stage.cluster.kill(stage.node(4));
  form_stale_majority(stage, [&] {
    stage.cluster.kill(stage.node(3));
    stage.cluster.start(stage.node(4));
  });
  stage.cluster.ledger().guards_commits = false;
  const Entry acknowledged = stage.stored(3);
  ASSERT_TRUE(stage.stored(0) == acknowledged && stage.stored(1) != acknowledged);
  stage.cluster.restart_store(stage.node(0), {});
  stage.simulation.start_all();
  await_advice(stage);
  stage.run_for(Seconds(3));

  choose_history_of(stage.run, stage.node(3));
  stage.await("the chosen history", [&] { return stage.stored(1) == acknowledged; });
  stage.ask(1, Kind::Append);
  const std::uint64_t founded = count_foundings(stage);
  stage.run_for(Seconds(5));  // The request for the new log is still announced.
  EXPECT_EQ(count_foundings(stage), founded);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Choices, AChoiceWithoutAMajorityLapses) {
  MemberStage stage(GetParam());
  form_stale_majority(stage);
  stage.cluster.start(stage.node(0));
  await_advice(stage);
  const Entry stale = stage.stored(1);
  stage.set_apart(stage.node(0), true);
  choose_history_of(stage.run, stage.node(0));
  stage.run_for(Seconds(10));
  stage.set_apart(stage.node(0), false);
  stage.run_for(Seconds(10));
  EXPECT_TRUE(stage.stored(1) == stale);
  EXPECT_TRUE(all_ask_for_a_choice(stage.cluster));
}

TEST_P(Choices, AForceLapsesWhileALeaderGoesOnServing) {
  LogStage stage(GetParam(), real_layout());
  stage.drops = [](const Sent& sent) { return sent.is<log::PositionRequest>(); };
  stage.cluster.restart_store(stage.node(2), {});
  stage.run_for(Seconds(2));
  ASSERT_TRUE(stage.node(2).engine()->command({OperatorCommand::Kind::Force}));
  stage.run_for(Seconds(6));

  // Only the leader will have this write, and no operator has given it up.
  stage.cut(0, 2);
  stage.ask(0, Kind::Append);
  stage.cluster.kill(stage.node(0));
  stage.cluster.restart_store(stage.node(1), {});
  const std::uint64_t founded = stage.report(2).counters.logs_founded;
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.report(2).counters.logs_founded, founded);
  EXPECT_EQ(stage.finish(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, Choices, ::testing::Values(1U, 2U, 3U, 4U));

}  // namespace
}  // namespace kvferry::convergence::sim::choice_test
