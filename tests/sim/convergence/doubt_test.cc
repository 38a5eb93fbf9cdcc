// A replica that doubts its store refills itself, unless it may be the last good one.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <limits>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "tests/sim/convergence/doubt_stage.h"
#include "tests/sim/convergence/random_run.h"
#include "tests/sim/convergence/store_faults.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::convergence::sim::doubt_test {
namespace {

using base::Millis;
using base::Seconds;
using Kind = Command::Kind;

class Doubting : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, Doubting, ::testing::Range(std::uint64_t{1}, std::uint64_t{5}));

TEST_P(Doubting, ALeaderWhoseClockStepsAnswersNothingFromItsStore) {
  DoubtStage stage(GetParam());
  const Clients::Request& read = stage.send(0, Kind::Get);
  step_clock(stage.run, stage.node(0), kHourMs);
  stage.ask(1, Kind::Append);
  stage.await("the answer", [&] { return read.outcome.has_value(); });
  EXPECT_TRUE(read.has_succeeded());
  EXPECT_NE(stage.cluster.leader(), &stage.node(0));
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    EXPECT_TRUE(stage.reports(seat, "a step of its clock"));
    EXPECT_NE(stage.report(seat).blocked_by, "");
  }
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 1U);
  EXPECT_EQ(stage.stored(0), stage.stored(1));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStepOfAllClocksIsNoFault) {
  DoubtStage stage(GetParam());
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    stage.node(seat).clock_offset_ms += kHourMs;
    stage.run_for(Millis(700));
  }
  stage.run_for(Seconds(10));
  stage.await_trust();
  EXPECT_EQ(stage.refills(0) + stage.refills(1) + stage.refills(2), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, StepsOfAllClocksFarApartNeedNoOperator) {
  DoubtStage stage(GetParam());
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    stage.node(seat).clock_offset_ms += kHourMs;
    stage.run_for(Seconds(2 + GetParam()));
  }
  stage.await_trust();
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, ClocksThatAreAllSetSoonAfterAPowerLossNeedNoOperator) {
  DoubtStage stage(GetParam());
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    stage.cluster.kill(stage.node(seat));
  }
  stage.run_for(Seconds(60));
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    stage.node(seat).clock_offset_ms = -20'000 * static_cast<std::int64_t>(seat + 1);
    stage.cluster.start(stage.node(seat));
  }
  for (Machine* const machine : stage.cluster.members()) {
    machine->clock_offset_ms = 0;
  }
  stage.run_for(Seconds(10));
  stage.await_trust();
  EXPECT_EQ(stage.refills(0) + stage.refills(1) + stage.refills(2), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStepOfAllRunningClocksIsNoFaultWhileOneOfFiveNodesIsDown) {
  DoubtStage stage(GetParam(), real_layout(5));
  stage.cluster.kill(stage.node(4));
  stage.run_for(Seconds(2));
  for (Machine* const machine : stage.cluster.members()) {
    machine->clock_offset_ms += kHourMs;
  }
  stage.run_for(Seconds(10));
  for (const MemberIndex seat : {0U, 1U, 2U, 3U}) {
    EXPECT_FALSE(stage.reports(seat, "doubts"));
    EXPECT_EQ(stage.refills(seat), 0U);
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStepOfAllClocksStopsNoRingOfThreeThatLacksANode) {
  DoubtStage stage(GetParam());
  stage.cluster.kill(stage.node(2));
  stage.send(0, Kind::Append);
  stage.await_stored_write(0);
  for (Machine* const machine : stage.cluster.members()) {
    machine->clock_offset_ms += kHourMs;
  }
  stage.run_for(Seconds(5));
  stage.ask(1, Kind::Append);
  stage.cluster.start(stage.node(2));
  stage.await_trust();
  EXPECT_EQ(stage.refills(0) + stage.refills(1) + stage.refills(2), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStoreOfFormatThreeTakesNoSteadyOffsetForAStep) {
  DoubtStage stage(GetParam(), real_layout());
  // That format has no measurement of the clock, so the offset may be as old as the ring.
  stage.simulation.stop_all();
  stage.node(1).clock_offset_ms = 10'000;
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.image.use_earlier_format(true);
  }
  stage.simulation.start_all();
  stage.run_for(Seconds(10));
  stage.await_trust();
  EXPECT_EQ(stage.refills(1), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStoreWithoutExpiringKeysNeedsNoRefillAfterAStep) {
  DoubtStage stage(GetParam());
  follow_wall_clocks(stage.cluster, false);
  stage.node(0).clock_offset_ms += kHourMs;
  stage.run_for(Seconds(10));
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStepCountsBeforeTheStoreHasReportedItsFirstExpiringKey) {
  DoubtStage stage(GetParam());
  follow_wall_clocks(stage.cluster, false);
  step_clock(stage.run, stage.node(0), kHourMs);
  stage.ask(1, Kind::Append);
  follow_wall_clocks(stage.cluster, true);
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AClockThatMovedAheadWhileTheNodeWasDownCausesOneRefill) {
  DoubtStage stage(GetParam());
  for (const std::int64_t step_ms : {kHourMs, std::int64_t{0}}) {
    stage.cluster.kill(stage.node(1));
    step_clock(stage.run, stage.node(1), step_ms);
    stage.cluster.start(stage.node(1));
    stage.run_for(Seconds(10));
    stage.await_trust();
    EXPECT_EQ(stage.refills(1), 1U);
  }
  EXPECT_EQ(stage.stored(1), stage.value);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, EachRestartWithAnotherOffsetCausesOneRefill) {
  DoubtStage stage(GetParam());
  unsigned refills = 0;
  for (const std::int64_t offset_ms :
       {-kHourMs, -kHourMs, std::int64_t{0}, kHourMs, std::int64_t{0}}) {
    stage.cluster.kill(stage.node(1));
    refills += std::exchange(stage.node(1).clock_offset_ms, offset_ms) != offset_ms ? 1U : 0U;
    stage.cluster.start(stage.node(1));
    stage.run_for(Seconds(10));
    stage.await_trust();
    EXPECT_EQ(stage.refills(1), refills);
  }
  EXPECT_EQ(stage.refills(0) + stage.refills(2), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AHostThatStartsFirstWithItsClockAheadDoesNotLead) {
  DoubtStage stage(GetParam());
  stage.simulation.stop_all();
  step_clock(stage.run, stage.node(0), kHourMs);
  stage.cluster.start(stage.node(0));
  stage.run_for(Seconds(3));
  stage.cluster.start(stage.node(1));
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.report(0).counters.elections_won, 0U);
  stage.ask(0, Kind::Get);
  stage.cluster.start(stage.node(2));
  stage.await("the refill", [&] { return stage.refills(0) == 1; });
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.stored(0), stage.value);
}

TEST_P(Doubting, ARightClockBesideOneThatIsBehindNeedsNoRefill) {
  DoubtStage stage(GetParam());
  stage.simulation.stop_all();
  stage.node(1).clock_offset_ms = -kHourMs;
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    stage.cluster.start(stage.node(seat));
    stage.run_for(Seconds(10));
  }
  stage.await_trust();
  EXPECT_EQ(stage.refills(0) + stage.refills(2), 0U);
  EXPECT_EQ(stage.refills(1), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AReturningReplicaIsNotOutvotedByTwoClocksInDoubt) {
  DoubtStage stage(GetParam());
  stage.run_for(Seconds(1));
  stage.cluster.kill(stage.node(2));
  for (const MemberIndex seat : {0U, 1U}) {
    step_clock(stage.run, stage.node(seat), kHourMs);
  }
  stage.run_for(Seconds(5));
  stage.cluster.start(stage.node(2));
  stage.await("both refills", [&] { return stage.refills(0) == 1 && stage.refills(1) == 1; });
  stage.run_for(Seconds(10));
  stage.await_trust();
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    EXPECT_EQ(stage.stored(seat), stage.value);
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AClockBeyondAllExpiryTimesKeepsItsReplicaInDoubt) {
  constexpr std::int64_t kYears140Ms = kHourMs * 24 * 365 * 140;
  DoubtStage stage(GetParam());
  follow_wall_clocks(stage.cluster, false);
  stage.cluster.kill(stage.node(1));
  stage.node(1).clock_offset_ms = kYears140Ms;
  stage.cluster.start(stage.node(1));
  stage.run_for(Seconds(20));
  EXPECT_EQ(stage.refills(1), 0U);
  EXPECT_TRUE(stage.reports(1, "until you have set the clock"));
  stage.ask(0, Kind::Append);
  stage.node(1).clock_offset_ms = 0;
  stage.await("the refill", [&] { return stage.refills(1) == 1; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, DoubtWaitsForAMissingReplicaAndSurvivesARestart) {
  DoubtStage stage(GetParam());
  stage.cluster.kill(stage.node(2));
  stage.flicker({0});
  stage.ask(0, Kind::Append);
  stage.cluster.kill(stage.node(0));
  stage.cluster.start(stage.node(0));
  stage.run_for(Seconds(20));
  EXPECT_EQ(stage.refills(0), 0U);
  EXPECT_TRUE(stage.reports(0, "refills itself once"));
  EXPECT_FALSE(stage.force(0));
  stage.ask(0, Kind::Append);

  stage.cluster.start(stage.node(2));
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, ABrieflyLostLinkDoesNotMakeAWrongReplicaLead) {
  DoubtStage stage(GetParam());
  stage.cut(0, 2);
  stage.cut(1, 2);
  stage.ask(0, Kind::Append);
  const Entry latest = stage.stored(0);
  const std::size_t intact = stage.node(1).address.machine;
  stage.hook = [intact](Transmission& message) {
    message.breaks_connection = message.from == intact || message.to == intact;
  };
  stage.flicker({0});
  stage.rejoin(2);
  stage.run_for(Seconds(3));
  EXPECT_NE(stage.cluster.leader(), &stage.node(0));
  stage.hook = {};
  stage.await_trust();
  EXPECT_EQ(stage.stored(0), latest);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, TwoOfThreeRefillOneAtATimeFromTheIntactLeader) {
  DoubtStage stage(GetParam());
  stage.flicker({0, 1});
  stage.await("both refills", [&] {
    EXPECT_FALSE(stage.report(0).recovery.is_running && stage.report(1).recovery.is_running);
    return stage.refills(0) == 1 && stage.refills(1) == 1;
  });
  stage.await_trust();
  EXPECT_EQ(stage.refills(2), 0U);
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    EXPECT_EQ(stage.stored(seat), stage.value);
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, WithoutAnUndoubtedReplicaOnlyTheOperatorChoosesOne) {
  DoubtStage stage(GetParam());
  stage.flicker({0, 1});
  for (const std::int64_t step_ms : {-kHourMs, -kHourMs, 2 * kHourMs}) {
    stage.node(2).clock_offset_ms += step_ms;  // Its keys have survived.
    stage.run_for(Millis(200));
  }
  stage.run_for(Seconds(30));
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    EXPECT_EQ(stage.refills(seat), 0U);
    EXPECT_TRUE(stage.reports(seat, "`kvferry ring force` on the replica that you trust most"));
  }
  EXPECT_TRUE(stage.force(2));
  stage.await_trust();
  EXPECT_EQ(stage.refills(2), 0U);
  EXPECT_EQ(stage.stored(0), stage.value);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, RepeatedDoubtBacksOffWhileTheOthersServe) {
  DoubtStage stage(GetParam());
  for (int count = 0; count < 15; ++count) {
    stage.flicker({0});
    stage.run_for(Seconds(4));
    stage.ask(0, Kind::Append);
  }
  // The pauses are 5, 10, 20 and 40 seconds.
  EXPECT_EQ(stage.refills(0), 4U);
  EXPECT_TRUE(stage.force(0));
  stage.await_trust();
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, OneOfTwoReplicasRefillsFromTheOther) {
  DoubtStage stage(GetParam(), real_layout(2));
  stage.flicker({0});
  stage.ask(0, Kind::Append);
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, ADamagedStoreKeepsItsOldDataUntilTheRefillIsComplete) {
  DoubtStage stage(GetParam());
  damage_blocks(stage.run, stage.node(0), {});
  stage.await("the refill", [&] { return stage.refills(0) == 1; });
  EXPECT_TRUE(stage.node(0).server.set_aside.has_value());
  stage.await("its end", [&] { return !stage.node(0).server.set_aside; });
  EXPECT_EQ(stage.stored(0), stage.value);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, DamageThatNoRequestMeetsIsFoundAfterARestart) {
  DoubtStage stage(GetParam());
  const Clients::Request* const flush = stage.simulation.clients().flush(stage.node(0));
  stage.await("the flush", [&] { return flush->outcome.has_value(); });
  stage.run_for(Seconds(5));
  stage.cluster.kill(stage.node(1));
  damage_blocks(stage.run, stage.node(1), {});
  stage.run_for(Millis(100));
  stage.cluster.start(stage.node(1));
  stage.await("the refill", [&] { return stage.refills(1) == 1; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AStoreThatComesBackAtALowerPositionIsNoWitness) {
  DoubtStage stage(GetParam());
  const StoreImage earlier = stage.node(1).server.image;
  stage.cluster.kill(stage.node(2));
  stage.ask(0, Kind::Append);
  stage.cluster.kill(stage.node(0));
  stage.node(1).process->store().disconnect();
  stage.node(1).server.image = earlier;
  stage.cluster.start(stage.node(2));
  stage.run_for(Seconds(10));
  EXPECT_TRUE(stage.reports(1, "without writes that it had confirmed"));
  EXPECT_EQ(stage.cluster.leader(), nullptr);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, ANodeThatRanWithoutConvergenceDropsWhatItWroteThen) {
  DoubtStage stage(GetParam());
  Machine& machine = stage.node(0);
  stage.cluster.kill(machine);
  machine.is_capable = false;
  stage.cluster.start(machine);
  stage.run_for(Seconds(3));
  machine.server.has_wrong_data = true;
  machine.server.image.entries[DoubtStage::key('a')].content = {};
  machine.server.image.entries[DoubtStage::key('b')] = {.expiry = kPersistent,
                                                        .content = stage.value.content};
  // The witnesses remember it across a restart.
  stage.simulation.stop_all();
  machine.is_capable = true;
  stage.simulation.start_all();
  stage.await("the refill", [&] { return stage.refills(0) == 1; });
  stage.await_trust();
  EXPECT_EQ(stage.stored(0), stage.value);
  EXPECT_FALSE(stage.stored(0, 'b').is_present());

  stage.cluster.kill(machine);
  stage.cluster.start(machine);
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.refills(0), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, ACopyingAndALaggingReplicaGoOnWithoutTheDamagedOne) {
  DoubtStage stage(GetParam());
  stage.isolate(2);
  stage.ask(0, Kind::Append);
  const Entry acknowledged = stage.stored(0);
  stage.isolate(0);
  stage.send(0, Kind::Append, "b");
  stage.await("an entry that must be rolled back",
              [&] { return stage.stored(0, 'b').is_present(); });

  // Under the next leader, seat 0 cannot finish its copy, and seat 2 gets no entry.
  bool is_copying = false;
  stage.drops = [&](const Sent& sent) {
    is_copying = is_copying || (sent.from == 0 && sent.is<log::PositionRequest>());
    return sent.is<log::PositionReply>() || sent.is<log::Append>();
  };
  stage.heal(1, 2);
  stage.elect(1);
  stage.rejoin(0);
  stage.await("the copy", [&] { return is_copying; });
  EXPECT_EQ(stage.stored(2), stage.value);

  stage.node(1).server.damaged_stripes = std::numeric_limits<std::uint16_t>::max();
  stage.node(1).process->store().disconnect();
  stage.await("the doubt", [&] { return stage.reports(0, "its stored data is damaged"); });
  stage.drops = {};
  stage.only_candidate.reset();
  stage.await("the refill", [&] { return stage.refills(1) == 1; });
  EXPECT_EQ(stage.stored(0), acknowledged);
  stage.await("the copy of the lagging replica", [&] { return stage.stored(2) == acknowledged; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, DamageBeforeAReplicaHasJoinedTheLogAfterAFlushNeedsNoOperator) {
  DoubtStage stage(GetParam());
  stage.isolate(2);
  const std::size_t late = stage.node(2).address.machine;
  stage.hook = [late](Transmission& message) {
    message.is_dropped |= message.type == MessageType::Survey && !message.is_reply &&
                          (message.to == late || message.from == late);
  };
  const Clients::Request* const flush = stage.simulation.clients().flush(stage.node(0));
  stage.await("the flush", [&] { return flush->outcome.has_value(); });
  stage.run_for(Seconds(5));
  stage.ask(0, Kind::Append);
  const Entry acknowledged = stage.stored(0);

  stage.node(0).server.damaged_stripes = std::numeric_limits<std::uint16_t>::max();
  stage.node(0).process->store().disconnect();
  stage.run_for(Millis(100));
  stage.hook = {};
  stage.rejoin(2);
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 1U);
  EXPECT_EQ(stage.stored(0).content, acknowledged.content);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Doubting, AnIdleNodeWithoutLogsNoticesAStepThatLastsOneStatusInterval) {
  Layout layout = real_layout(3, 1);
  layout.settings.options.ordering_datacenter = ring::kLocalOrdering;
  DoubtStage stage(GetParam(), layout);
  step_clock(stage.run, stage.node(0), kHourMs);
  stage.run_for(layout.settings.status_interval);
  step_clock(stage.run, stage.node(0), -kHourMs);
  stage.await("the refill", [&] { return stage.refills(0) == 1; });
  EXPECT_EQ(stage.finish(), "");
}

class DoubtSim : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Shards, DoubtSim,
                         ::testing::Range(std::uint64_t{0}, kvferry::sim::kShards));

TEST_P(DoubtSim, KeepsThePromisesDespiteDamageOrAClockStep) {
  constexpr std::uint64_t kSeedsForAllEvents = 100;
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(
      GetParam(), [&](std::uint64_t seed) { EXPECT_EQ(run_random_doubt(seed, statistics), ""); });
  for (const std::string_view event :
       {"stores damaged", "calls that met a damaged block", "clocks stepped", "refills in place",
        "refills into new files"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
  std::cout << "  logs merged after the fault: " << statistics["logs merged after the fault"]
            << "\n";
}

}  // namespace
}  // namespace kvferry::convergence::sim::doubt_test
