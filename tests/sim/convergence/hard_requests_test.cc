// A request that is slow, too large or fatal for a store does not stop the ring.
#include <vector>

#include <gtest/gtest.h>

#include "ring/model/timeouts.h"
#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::hard_requests_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

void await_answer(LogStage& stage, const Clients::Request& request) {
  stage.await("an answer", [&] { return request.outcome.has_value(); });
}

unsigned count_broken_connections(LogStage& stage) {
  unsigned count = 0;
  for (const Machine* const machine : stage.cluster.members()) {
    count += machine->server.limits.broken_connections;
  }
  return count;
}

/// A store reports its limit when it opens.
void set_item_limit(LogStage& stage, MemberIndex seat, std::uint64_t bytes) {
  stage.node(seat).server.limits.item_bytes_max = bytes;
  stage.node(seat).process->store().disconnect();
  stage.run_for(Millis(2'000));
}

void make_slow(LogStage& stage, Millis time) {
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.limits.slow_key = LogStage::key('c');
    machine->server.limits.slow_time = time;
  }
}

class HardRequest : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(HardRequest, FailsOnceItHasBrokenTwoStoresAndTheOthersGoOn) {
  for (const Kind kind : {Kind::Get, Kind::Append}) {
    LogStage stage(GetParam(), real_layout());
    for (Machine* const machine : stage.cluster.members()) {
      machine->server.limits.fatal_key = LogStage::key('c');
    }
    const Clients::Request& before = stage.send(2, Kind::Append, "a");
    const Clients::Request& fatal = stage.send(2, kind, "c");
    await_answer(stage, fatal);
    await_answer(stage, before);
    EXPECT_EQ(fatal.outcome, kind == Kind::Get ? Outcome::NotExecuted : Outcome::Unknown);
    EXPECT_TRUE(before.has_succeeded());
    EXPECT_EQ(stage.finish(), "");
    EXPECT_EQ(count_broken_connections(stage), 2U);
  }
}

TEST_P(HardRequest, SucceedsIfItBreaksOnlyOneStore) {
  LogStage stage(GetParam(), real_layout());
  stage.node(0).server.limits.fatal_key = LogStage::key('c');
  stage.ask(2, Kind::Get, "c");
  EXPECT_EQ(count_broken_connections(stage), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(HardRequest, IsRolledBackIfItsEntryBreaksTheStoresOfAllFollowers) {
  LogStage stage(GetParam(), real_layout());
  stage.node(1).server.limits.fatal_key = stage.node(2).server.limits.fatal_key =
      LogStage::key('c');
  const Clients::Request& fatal = stage.send(0, Kind::Append, "c");
  await_answer(stage, fatal);
  EXPECT_EQ(fatal.outcome, Outcome::Unknown);
  stage.run_for(Millis(3'000));
  stage.ask(0, Kind::Append);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_FALSE(stage.stored(0, 'c').is_present());
}

TEST_P(HardRequest, SucceedsIfItsEntryBreaksTheStoreOfOneFollower) {
  LogStage stage(GetParam(), real_layout());
  const std::uint64_t term = stage.report(0).ranges.at(0).term;
  stage.node(2).server.limits.fatal_key = LogStage::key('c');
  stage.ask(2, Kind::Append, "c");
  stage.run_for(Millis(6'000));
  stage.ask(2, Kind::Append);
  stage.node(2).server.limits.fatal_key.clear();
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.report(2).ranges.at(0).term, term);
  EXPECT_TRUE(stage.stored(2, 'c').is_present());
}

TEST_P(HardRequest, IsRefusedWhileAnyStoreHasALowerLimit) {
  LogStage stage(GetParam(), real_layout());
  set_item_limit(stage, 1, 1);
  set_item_limit(stage, 2, 1);
  for (const MemberIndex seat : {1U, 2U}) {
    const Clients::Request& large = stage.send(0, Kind::Set);
    await_answer(stage, large);
    EXPECT_TRUE(large.is_rejected);
    stage.ask(seat, Kind::Get, "d");
    set_item_limit(stage, seat, 0);
  }
  stage.ask(0, Kind::Set);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(HardRequest, GetsItsReplyHoweverFewVotersAreLeft) {
  for (const auto& [racks, stopped] :
       std::vector<std::pair<std::size_t, std::size_t>>{{1, 0}, {2, 0}, {3, 0}, {3, 1}, {5, 2}}) {
    LogStage stage(GetParam(), real_layout(racks));
    for (MemberIndex seat = racks - stopped; seat < racks; ++seat) {
      stage.cluster.kill(stage.node(seat));
    }
    make_slow(stage, Millis(12'000));
    const Element element = stage.ask(racks / 2, Kind::Append, "c").command.element;
    EXPECT_EQ(stage.finish(), "") << racks << " racks, " << stopped << " stopped";
    EXPECT_EQ(stage.stored(0, 'c').content.elements, Elements{element});
  }
}

TEST_P(HardRequest, MovesToAnotherLeaderAsSoonAsThereCanBeOne) {
  LogStage stage(GetParam(), real_layout());
  stage.isolate(2);
  stage.run_for(Millis(1'000));
  stage.node(0).server.limits = {.slow_key = LogStage::key('c'), .slow_time = Millis(25'000)};
  const Clients::Request& slow = stage.send(1, Kind::Append, "c");
  stage.run_for(Millis(7'000));
  EXPECT_FALSE(slow.outcome.has_value());
  stage.rejoin(2);
  stage.run_for(Millis(3'000));
  EXPECT_TRUE(slow.has_succeeded());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(HardRequest, KeepsItsLeaderWhileTheServerComputesAScript) {
  LogStage stage(GetParam(), real_layout());
  const std::uint64_t term = stage.report(0).ranges.at(0).term;
  stage.node(0).server.limits = {
      .slow_key = LogStage::key('c'), .slow_time = Millis(12'000), .script_time = Millis(12'000)};
  const Element element = stage.ask(1, Kind::Append, "c").command.element;
  EXPECT_EQ(stage.report(1).ranges.at(0).term, term);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.stored(2, 'c').content.elements, Elements{element});
}

TEST_P(HardRequest, MovesToAnotherLeaderOnceTheServerHangsInAScriptOrHasHadAMinute) {
  for (const Millis computing : {Millis(0), Millis(3'000), Millis(70'000)}) {
    LogStage stage(GetParam(), real_layout());
    stage.node(0).server.limits = {
        .slow_key = LogStage::key('c'), .slow_time = Millis(70'000), .script_time = computing};
    const Clients::Request& slow = stage.send(1, Kind::Append, "c");
    stage.run_for(std::min(computing, kSlowWorkTimeMax) + Millis(400));
    EXPECT_FALSE(slow.outcome.has_value()) << computing.count();
    stage.run_for(Millis(600));
    EXPECT_TRUE(slow.has_succeeded()) << computing.count();
    stage.run_for(Millis(70'000));
    EXPECT_EQ(stage.finish(), "");
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, HardRequest, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::hard_requests_test
