// The lead of a range moves only if that helps.
#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::leadership_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

std::uint64_t count_elections(LogStage& stage) {
  std::uint64_t count = 0;
  for (const Machine* const machine : stage.cluster.members()) {
    count += machine->engine()->report().counters.elections_won;
  }
  return count;
}

/// Freezes seat 0 for 1.5 s in every 7 s, and returns how often it led at that moment.
int count_frozen_leaders(LogStage& stage, int freezes) {
  int count = 0;
  for (; freezes > 0; --freezes) {
    count += stage.cluster.leader() == &stage.node(0) ? 1 : 0;
    stage.simulation.faults().inject(Fault::Freeze, stage.node(0), Millis(1'500));
    stage.run_for(Millis(7'000));
  }
  return count;
}

class Leadership : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(Leadership, StaysWithTheSuccessorInARingOfOneRange) {
  LogStage stage(GetParam(), real_layout());
  const std::uint64_t elections = count_elections(stage);
  EXPECT_EQ(count_frozen_leaders(stage, 4), 1);
  EXPECT_EQ(count_elections(stage), elections + 1);
  EXPECT_EQ(stage.report(0).blocked_by, "");
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Leadership, StaysInPlaceWhileAllFollowersConnectAgainWithTls) {
  LogStage stage(GetParam(), real_layout());
  Machine* const leader = stage.cluster.leader();
  const std::uint64_t elections = count_elections(stage);
  // The handshakes delay the leader's heartbeats, but by less than the election timeout.
  stage.simulation.faults().inject(Fault::Freeze, *leader, Millis(200));
  for (const LinkState state : {LinkState::Untried, LinkState::Up}) {
    for (const Machine* const machine : stage.cluster.members()) {
      if (machine != leader) {
        machine->engine()->on_link(leader->id, state);
      }
    }
    stage.run_for(Millis(200));
  }
  stage.run_for(Millis(3'000));
  EXPECT_EQ(count_elections(stage), elections);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Leadership, StaysInPlaceThroughAFlushOnAnyNode) {
  LogStage stage(GetParam(), real_layout());
  count_frozen_leaders(stage, 1);
  const Machine* const leader = stage.cluster.leader();
  ASSERT_NE(leader, &stage.node(0));
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    const std::uint64_t elections = count_elections(stage);
    const Clients::Request* const flush = stage.simulation.clients().flush(stage.node(seat));
    stage.await("the flush", [&] { return flush->outcome.has_value(); });
    const base::SteadyTime flushed_at = stage.run.now();
    stage.ask(seat, Kind::Append);
    EXPECT_LT(stage.run.now() - flushed_at, LogTuning().election_timeout / 2);
    stage.run_for(Millis(500));
    EXPECT_EQ(stage.cluster.leader(), leader);
    EXPECT_EQ(count_elections(stage), elections + 1);
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Leadership, AFlushFailsNoWriteThatArrivesMeanwhile) {
  constexpr base::Micros kPause{100};
  LogStage stage(GetParam(), real_layout());
  for (const MemberIndex seat : {0U, 1U, 2U, 0U, 1U, 2U}) {
    const Clients::Request* const flush = stage.simulation.clients().flush(stage.node(seat));
    std::vector<const Clients::Request*> writes;
    while (!flush->outcome) {
      writes.push_back(&stage.send(seat, Kind::Set));
      stage.run.world().run_for(kPause);
    }
    stage.run_for(Millis(2'000));
    EXPECT_TRUE(std::ranges::all_of(writes, &Clients::Request::has_succeeded));
  }
}

TEST_P(Leadership, ReturnsToThePreferredVoterInARingOfSeveralRanges) {
  Layout layout = real_layout();
  layout.datacenters = {{1, 1, 2}};
  LogStage stage(GetParam(), layout);
  Machine& preferred = *stage.cluster.leader();
  const auto is_blocked = [&] { return !preferred.engine()->report().blocked_by.empty(); };
  stage.simulation.faults().inject(Fault::Freeze, preferred, Millis(3'000));
  stage.run_for(Millis(4'000));
  EXPECT_NE(preferred.engine()->report().blocked_by.find("preferred leader"), std::string::npos);
  stage.await("a settled report", [&] { return !is_blocked(); });
  EXPECT_EQ(stage.cluster.leader(), &preferred);
  EXPECT_EQ(stage.finish(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, Leadership, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::leadership_test
