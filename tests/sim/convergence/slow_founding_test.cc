// A change of members gives a range a new log. A voter with a slow disk moves to that log without a
// copy, although clients keep it behind the leader.
#include <algorithm>
#include <cstdint>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::slow_founding_test {
namespace {

using base::Millis;

/// The parameters are the seed, the slow voter's seat, and the milliseconds of its syncs.
using SlowFounding = ::testing::TestWithParam<std::tuple<std::uint64_t, MemberIndex, int>>;

TEST_P(SlowFounding, ANewRackFailsNoWriteAndASlowVoterKeepsItsData) {
  const auto [seed, slow, sync_ms] = GetParam();
  LogStage stage(seed, real_layout());
  std::vector<const Clients::Request*> writes;
  const auto write_for = [&](Millis time) {
    constexpr Millis kPause{50};
    for (Millis spent{}; spent < time; spent += kPause) {
      writes.push_back(&stage.send(0, Command::Kind::Set));
      stage.run_for(kPause);
    }
  };
  stage.node(slow).server.fsync_time = Millis(sync_ms);
  write_for(Millis(3'000));
  const Report before = stage.report(slow);
  stage.simulation.faults().inject(Fault::NewRack, stage.node(0), Millis(0));
  write_for(Millis(12'000));
  ASSERT_GT(stage.report(slow).generation, before.generation);
  // The slow voter may found the log. It then loses the lead, and repairs its uncommitted writes.
  const auto cause = std::to_underlying(CopyCause::NewLog);
  EXPECT_EQ(stage.report(slow).counters.copy_causes.at(cause),
            before.counters.copy_causes.at(cause));
  stage.node(slow).server.fsync_time = {};
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(std::ranges::all_of(writes, &Clients::Request::has_succeeded));
}

INSTANTIATE_TEST_SUITE_P(Disks, SlowFounding,
                         ::testing::Combine(::testing::Values(1U, 2U, 3U),
                                            ::testing::Values(1U, 2U),
                                            ::testing::Values(100, 300, 600)));

}  // namespace
}  // namespace kvferry::convergence::sim::slow_founding_test
