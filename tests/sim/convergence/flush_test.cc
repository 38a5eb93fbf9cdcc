// A flush either never happens, or precedes every later write.
#include <algorithm>
#include <optional>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::flush_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

const Clients::Request& flush(LogStage& stage, MemberIndex seat) {
  const Clients::Request* const request = stage.simulation.clients().flush(stage.node(seat));
  stage.await("the end of the flush", [&] { return !request->is_open(); });
  return *request;
}

Stamp epoch_of(LogStage& stage, MemberIndex seat) {
  return stage.node(seat).saved_state().value_or(NodeState()).epoch;
}

void write_until_done(LogStage& stage, MemberIndex seat) {
  const Clients::Request* request = nullptr;
  stage.await("a write after the flush", [&] {
    if (request == nullptr || (request->outcome && !request->has_succeeded())) {
      request = &stage.send(seat, Kind::Set, "c");
    }
    return request->has_succeeded();
  });
}

/// The fault, the seat that it strikes, and the seat that coordinates the flush.
class FlushFault : public ::testing::TestWithParam<std::tuple<Fault, MemberIndex, MemberIndex>> {};

TEST_P(FlushFault, AtAnyMessageKeepsTheFlushAtomicAndLosesNoLaterWrite) {
  const auto [fault, victim, coordinator] = GetParam();
  bool is_reached = true;
  for (unsigned step = 1; is_reached; ++step) {
    LogStage stage(step, real_layout());
    stage.ask(0, Kind::Set, "a");
    stage.ask(0, Kind::Set, "b");
    unsigned messages = 0;
    stage.hook = [&, chosen = fault, seat = victim](const Transmission& /*message*/) {
      if (++messages == step) {
        stage.run.world().after({}, [&stage, chosen, seat] {
          stage.simulation.faults().inject(chosen, stage.node(seat), Millis(20'000));
        });
      }
    };
    const bool is_done = flush(stage, coordinator).has_succeeded();
    stage.run_for(Millis(50));  // The next log is founded meanwhile.
    stage.hook = {};
    is_reached = messages >= step;
    const base::SteadyTime ended = stage.run.now();
    write_until_done(stage, (victim + 1) % 3);
    EXPECT_LT(stage.run.now() - ended, Millis(10'000)) << "step " << step;
    stage.run_for(Millis(20'000));
    ASSERT_EQ(stage.finish(), "") << "step " << step;
    EXPECT_TRUE(stage.stored(0, 'c').is_present()) << "step " << step;
    EXPECT_EQ(stage.stored(0, 'a').is_present(), stage.stored(0, 'b').is_present());
    EXPECT_FALSE(is_done && stage.stored(0, 'a').is_present()) << "step " << step;
  }
}

INSTANTIATE_TEST_SUITE_P(Each, FlushFault,
                         ::testing::Combine(::testing::Values(Fault::NodeRestart, Fault::Isolation),
                                            ::testing::Values(0U, 1U, 2U),
                                            ::testing::Values(0U, 1U)));

TEST(Flush, EntersOneEpochOnTheDefaultRingEvenIfAllStoresAreFull) {
  LogStage stage(1, real_layout());
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.is_full = true;
    machine->server.can_exceed_limit = false;
  }
  EXPECT_TRUE(flush(stage, 1).has_succeeded());
  EXPECT_FALSE(epoch_of(stage, 0).is_zero());
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    EXPECT_EQ(epoch_of(stage, seat), epoch_of(stage, 0));
    EXPECT_FALSE(stage.stored(seat, 'd').is_present());
  }
}

TEST(Flush, SucceedsWhileOtherNodesKeepTheLogGrowing) {
  LogStage stage(1, real_layout());
  const Clients::Request* const request = stage.simulation.clients().flush(stage.node(1));
  std::vector<const Clients::Request*> writes;
  while (!request->outcome) {
    writes.push_back(&stage.send(writes.size() % 2 == 0 ? 0 : 2, Kind::Set));
    stage.run.world().run_for(base::Micros(100));
  }
  stage.run_for(Millis(2'000));
  EXPECT_TRUE(request->has_succeeded());
  EXPECT_TRUE(std::ranges::all_of(writes, &Clients::Request::has_succeeded));
}

TEST(Flush, DeletesKeyByKeyInSeveralRangesOrDatacenters) {
  std::vector<Layout> layouts = {real_layout(), real_layout(3, 1)};
  layouts[0].datacenters = {{1, 1, 2}};
  for (const Layout& layout : layouts) {
    LogStage stage(1, layout);
    stage.cluster.kill(stage.node(1));
    stage.cluster.start(stage.node(1));
    stage.run_for(Millis(5'000));
    EXPECT_TRUE(flush(stage, 1).has_succeeded());
    EXPECT_EQ(stage.finish(), "");
    for (const MemberIndex seat : {0U, 1U, 2U}) {
      EXPECT_TRUE(epoch_of(stage, seat).is_zero());
      EXPECT_FALSE(stage.stored(seat, 'd').is_present());
    }
  }
}

TEST(Flush, ThatWalksFindsAKeyThatOnlyItsOwnReplicaHasDeletedWithoutTheLog) {
  LogStage stage(1, real_layout(3, 1));
  stage.ask(0, Kind::Set);
  stage.hook = [](Transmission& message) {
    const bool is_repair =
        message.type == MessageType::Hint || message.type == MessageType::Digests;
    message.is_dropped |= is_repair || message.type == MessageType::Put;
  };
  stage.isolate(0);
  stage.run_for(Millis(5'000));
  stage.ask(0, Kind::Delete, "a", ring::Consistency::DcOne);
  stage.rejoin(0);
  stage.run_for(Millis(2'000));
  ASSERT_TRUE(!stage.stored(0).is_present() && stage.stored(1).is_present());
  EXPECT_TRUE(flush(stage, 0).has_succeeded());
  stage.run_for(kExchangeTime);
  EXPECT_FALSE(stage.stored(1).is_present());
  stage.hook = {};
  EXPECT_EQ(stage.finish(), "");
}

TEST(Flush, ThatHasWaitedForALeaderIsNotSentOnceItsClientHasLeft) {
  for (const bool has_left : {false, true}) {
    LogStage stage(1, real_layout());
    stage.elect(0);
    stage.isolate(1);
    stage.run_for(Millis(3'000));  // The coordinator no longer knows the log's position.
    std::optional<Outcome> outcome;
    stage.node(1).engine()->run_keyless(
        {.kind = Operation::Kind::Flush, .has_left = [has_left] { return has_left; }},
        [&outcome](const OperationResult& result) { outcome = result.outcome; });
    stage.run_for(Millis(1'200));
    stage.ask(0, Kind::Set, "c");
    stage.rejoin(1);
    stage.run_for(Millis(3'000));
    EXPECT_EQ(outcome, has_left ? Outcome::NotExecuted : Outcome::Done);
    EXPECT_EQ(stage.stored(0, 'c').is_present(), has_left);
  }
}

TEST(Flush, ThatWalksDeletesNothingOnceItsClientHasLeft) {
  LogStage stage(1, real_layout(3, 1));
  std::optional<Outcome> outcome;
  stage.node(0).engine()->run_keyless(
      {.kind = Operation::Kind::Flush, .has_left = [] { return true; }},
      [&outcome](const OperationResult& result) { outcome = result.outcome; });
  stage.run_for(Millis(500));
  EXPECT_EQ(outcome, Outcome::NotExecuted);
  EXPECT_TRUE(stage.stored(0, 'd').is_present());
}

}  // namespace
}  // namespace kvferry::convergence::sim::flush_test
