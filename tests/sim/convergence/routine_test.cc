// Slow disks, small clock steps and restarted caches do not stop a ring, with the real timeouts.
#include <algorithm>
#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"
#include "tests/sim/convergence/store_faults.h"

namespace kvferry::convergence::sim::routine_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

constexpr Millis kSlowFsync{1'200};

void set_fsync_time(LogStage& stage, Millis time) {
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.fsync_time = time;
  }
}

std::uint64_t sum_of(LogStage& stage, std::uint64_t Counters::* counter) {
  std::uint64_t sum = 0;
  for (const Machine* const machine : stage.cluster.members()) {
    sum += machine->engine() != nullptr ? machine->engine()->report().counters.*counter : 0;
  }
  return sum;
}

/// Sends writes and reads through two followers, and returns whether all have succeeded.
bool serves_for(LogStage& stage, Millis time) {
  constexpr Millis kPause{500};
  std::vector<const Clients::Request*> requests;
  for (Millis spent{}; spent < time; spent += kPause) {
    requests.push_back(&stage.send(1, Kind::Append));
    requests.push_back(&stage.send(2, Kind::Get));
    stage.run_for(kPause);
  }
  stage.await("all answers",
              [&] { return stage.simulation.clients().find_unanswered() == nullptr; });
  return std::ranges::all_of(requests, &Clients::Request::has_succeeded);
}

class Routine : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(Routine, SlowDisksOnAllHostsFailNoRequestAndMoveNoLeader) {
  LogStage stage(GetParam(), real_layout());
  const std::uint64_t elections = sum_of(stage, &Counters::elections_won);
  set_fsync_time(stage, kSlowFsync);
  EXPECT_TRUE(serves_for(stage, Millis(20'000)));
  EXPECT_EQ(sum_of(stage, &Counters::elections_won), elections);
  set_fsync_time(stage, {});
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ARingOnSlowDisksFailsOverWithoutANewLogOrAFailedRequest) {
  LogStage stage(GetParam(), real_layout());
  set_fsync_time(stage, kSlowFsync);
  stage.cluster.kill(stage.node(0));
  const std::uint64_t logs = sum_of(stage, &Counters::logs_founded);
  EXPECT_TRUE(serves_for(stage, Millis(10'000)));
  EXPECT_EQ(sum_of(stage, &Counters::logs_founded), logs);
  set_fsync_time(stage, {});
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, AFailoverDuringAHandoverNeedsNoNewLog) {
  LogStage stage(GetParam(), real_layout());
  stage.simulation.faults().inject(Fault::Join, stage.node(0), Millis(0));
  stage.await("the handover", [&] { return stage.report(0).handover.is_running; });
  stage.node(0).server.fsync_time = 3 * kSlowFsync;  // The handover outlasts the election.
  stage.run_for(kSlowFsync * 4);
  const std::vector<RangeReport> ranges = stage.report(0).ranges;
  const auto moved = std::ranges::find(ranges, false, &RangeReport::is_own);
  ASSERT_NE(moved, ranges.end());
  const Machine* survivor = nullptr;
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.fsync_time = std::max<base::Micros>(machine->server.fsync_time, kSlowFsync / 4);
    if (machine->engine()->report().name == moved->leader) {
      stage.cluster.kill(*machine);
    } else {
      survivor = machine;
    }
  }
  ASSERT_TRUE(stage.report(0).handover.is_running);
  stage.run_for(Millis(8'000));
  // A new log would count its terms from the start.
  const std::vector<RangeReport> later = survivor->engine()->report().ranges;
  EXPECT_GT(later.at(static_cast<std::size_t>(moved - ranges.begin())).term, moved->term);
  set_fsync_time(stage, {});
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ARingOnSlowDisksServesAgainAfterAFlush) {
  LogStage stage(GetParam(), real_layout());
  set_fsync_time(stage, kSlowFsync);
  const Clients::Request* const flush = stage.simulation.clients().flush(stage.node(1));
  stage.await("the flush", [&] { return flush->outcome.has_value(); });
  EXPECT_TRUE(flush->has_succeeded());
  EXPECT_TRUE(serves_for(stage, Millis(15'000)));
  set_fsync_time(stage, {});
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ANodeListsScatteredKeysWithoutSmallGaps) {
  Layout layout = real_layout();
  layout.settings.segment_bits = 5;
  LogStage stage(GetParam(), layout);
  for (char name = 'a'; name <= 'd'; ++name) {
    stage.ask(0, Kind::Set, {&name, 1});
  }
  stage.run_for(Millis(3'000));
  auto& server = stage.node(1).server;
  server.listings = server.listing_gaps = 0;
  stage.simulation.faults().inject(Fault::Join, stage.node(0), Millis(0));
  stage.await("a listing", [&] { return server.listings != 0; });
  EXPECT_EQ(server.listing_gaps, 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ANodeWithFewKeysListsThemInFewSteps) {
  Layout layout = real_layout();
  layout.settings.segment_bits = 12;
  LogStage stage(GetParam(), layout);
  stage.ask(0, Kind::Set);
  stage.cluster.kill(stage.node(1));
  stage.node(1).server.listings = 0;
  stage.cluster.start(stage.node(1));
  stage.run_for(Millis(3'000));
  EXPECT_GT(stage.node(1).server.listings, 0U);
  EXPECT_LT(stage.node(1).server.listings, 20U);  // Steps of a fixed size would need 64.
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ANodeWithManyKeysListsThemInSmallSteps) {
  constexpr std::uint64_t kKeysPerSegment = 150;  // As with ten million keys.
  Layout layout = real_layout();
  layout.settings.segment_bits = 8;
  LogStage stage(GetParam(), layout);
  stage.ask(0, Kind::Set);
  stage.run_for(Millis(3'000));
  stage.cluster.kill(stage.node(1));
  auto& server = stage.node(1).server;
  server.limits.items = kKeysPerSegment << layout.settings.segment_bits;
  server.listed_segments_max = 0;
  stage.cluster.start(stage.node(1));
  stage.run_for(Millis(3'000));
  EXPECT_EQ(server.listed_segments_max, 3U);
  EXPECT_EQ(stage.report(1).records, stage.report(0).records);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ASlowLeaderFindsTheOnlyQuickDiskOfFive) {
  LogStage stage(GetParam(), real_layout(5));
  set_fsync_time(stage, Millis(500));
  stage.node(0).server.fsync_time = Millis(4'000);
  stage.node(4).server.fsync_time = {};
  EXPECT_TRUE(serves_for(stage, Millis(10'000)));
  EXPECT_EQ(stage.cluster.leader(), &stage.node(4));
  set_fsync_time(stage, {});
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, ALeaderWhoseClockMakesASmallStepGrantsNoHeldLock) {
  LogStage stage(GetParam(), real_layout());
  follow_wall_clocks(stage.cluster, true);
  stage.ask(0, Kind::Create);
  stage.run_for(Millis(100));
  const Content holder = stage.stored(1).content;
  // The step drops the lock while the next request for it is on its way to the store.
  const Clients::Request& rival = stage.send(0, Kind::Create);
  stage.run.world().run_for(base::Micros(1));
  Entry& lock = stage.node(0).server.image.entries[LogStage::key('a')];
  lock = {.version = lock.version};
  stage.node(0).server.has_wrong_data = true;
  stage.node(0).clock_offset_ms += 5'000;
  stage.await("an answer", [&] { return rival.outcome.has_value(); });
  stage.run_for(Millis(6'000));
  EXPECT_TRUE(rival.has_succeeded());
  EXPECT_NE(stage.cluster.leader(), &stage.node(0));
  EXPECT_EQ(stage.stored(1).content, holder);
  EXPECT_EQ(stage.node(0).server.refills, 0U);
  EXPECT_EQ(stage.report(0).blocked_by, "");
}

TEST_P(Routine, SmallStepsCostAReplicaOnlyOnceTheyExceedTenSeconds) {
  LogStage stage(GetParam(), real_layout());
  follow_wall_clocks(stage.cluster, true);
  const auto step = [&stage](std::int64_t step_ms) {
    stage.node(1).clock_offset_ms += step_ms;
    stage.run_for(Millis(10'000));
    return stage.node(1).server.refills;
  };
  EXPECT_EQ(step(4'000), 0U);
  EXPECT_EQ(step(-4'000), 0U);
  EXPECT_EQ(step(4'000), 1U);
  EXPECT_EQ(step(-4'000), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Routine, TwoReloadedStoresBesideAnOldLeaderReviveNoneOfItsLastWrite) {
  LogStage stage(GetParam(), real_layout());
  stage.isolate(0);
  stage.send(0, Kind::Append, "ab");
  stage.run_for(Millis(50));
  stage.cluster.kill(stage.node(0));
  stage.run_for(Millis(1'000));
  stage.ask(1, Kind::Append, "b");
  stage.run_for(Millis(500));
  for (const MemberIndex seat : {1U, 2U}) {
    stage.cluster.kill(stage.node(seat));
    stage.cluster.restart_store(stage.node(seat), stage.node(seat).server.image);
  }
  EXPECT_EQ(stage.finish(), "");
  EXPECT_FALSE(stage.stored(0, 'a').is_present());
}

Layout cache_layout() {
  Layout layout = real_layout();
  layout.keeps_records = false;
  layout.are_caches = true;
  return layout;
}

void restart(LogStage& stage, MemberIndex seat) {
  stage.cluster.kill(stage.node(seat));
  stage.cluster.restart_store(stage.node(seat), {});
  stage.cluster.start(stage.node(seat));
}

TEST_P(Routine, ACacheStartsColdWhenAnAbsentMemberBlocksARecovery) {
  LogStage stage(GetParam(), cache_layout());
  stage.simulation.faults().inject(Fault::Isolation, stage.node(2), Millis(30'000));
  stage.run_for(Millis(1'000));
  restart(stage, 1);
  stage.run_for(Millis(8'000));
  EXPECT_TRUE(stage.stored(0, 'd').is_present());
  stage.run_for(Millis(12'000));
  stage.ask(1, Kind::Set);
  EXPECT_FALSE(stage.stored(0, 'd').is_present());
  stage.run_for(Millis(10'000));
  EXPECT_TRUE(stage.simulation.await_serving());
  EXPECT_FALSE(stage.stored(2, 'd').is_present());
  EXPECT_TRUE(stage.stored(2).is_present());
  EXPECT_EQ(stage.run.violation(), "");
}

TEST_P(Routine, AMajorityOfEmptyCachesStartsColdAndTheAbsentMemberFollows) {
  LogStage stage(GetParam(), cache_layout());
  stage.simulation.faults().inject(Fault::Isolation, stage.node(2), Millis(40'000));
  stage.run_for(Millis(1'000));
  restart(stage, 0);
  restart(stage, 1);
  stage.run_for(Millis(30'000));
  stage.ask(1, Kind::Set);
  stage.run_for(Millis(10'000));
  EXPECT_TRUE(stage.simulation.await_serving());
  EXPECT_FALSE(stage.stored(2, 'd').is_present());
  EXPECT_TRUE(stage.stored(2).is_present());
  EXPECT_EQ(stage.run.violation(), "");
}

TEST_P(Routine, ACacheKeepsItsKeysIfOnlyTheRestartedNodeMissesAMember) {
  LogStage stage(GetParam(), cache_layout());
  stage.simulation.faults().cut(stage.node(1), stage.node(2), Millis(30'000));
  restart(stage, 1);
  stage.run_for(Millis(31'000));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(stage.stored(1, 'd').is_present());
}

TEST_P(Routine, ARingOfPersistentStoresNeverStartsCold) {
  LogStage stage(GetParam(), real_layout());
  stage.cluster.kill(stage.node(2));
  restart(stage, 1);
  stage.run_for(Millis(30'000));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(stage.stored(1, 'd').is_present());
}

INSTANTIATE_TEST_SUITE_P(Seeds, Routine, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::routine_test
