#include "ring/stores/durable/segment_runs.h"

#include <cstdint>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "ring/stores/durable/record_format.h"
#include "tests/support/loop_rig.h"

namespace kvferry::convergence::segment_runs_test {
namespace {

using Scans = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

TEST(SegmentRuns, ListsAdjacentSegmentsWithOnePrefixInOneScan) {
  constexpr std::uint32_t kNext = kSegmentsPerPrefixByte;
  test::LoopRig rig(test::kEpoll);
  Scans scans;
  SegmentRuns runs(*rig.loop,
                   [&](std::uint32_t first, std::uint32_t last, Store::Done<Listing> done) {
                     scans.emplace_back(first, last);
                     done({.outcome = StoreOutcome::Done});
                   });
  int listed = 0;
  for (const std::uint32_t segment : {1U, 2U, 3U, kNext - 1, kNext, kNext + 1}) {
    runs.list(segment,
              [&](Listing&& part) { listed += part.outcome == StoreOutcome::Done ? 1 : 0; });
  }
  rig.run_turns(1);
  EXPECT_EQ(scans, (Scans{{1, 3}, {kNext - 1, kNext - 1}, {kNext, kNext + 1}}));
  EXPECT_EQ(listed, 6);
}

}  // namespace
}  // namespace kvferry::convergence::segment_runs_test
