// A sweep reads every record, so a large store is swept often only while it has tombstones.
#include <algorithm>
#include <cstdint>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::sweep_test {
namespace {

using base::Seconds;
using Kind = Command::Kind;

constexpr Seconds kPauseMax{60};
constexpr Seconds kPurgeTime{10};
constexpr std::uint64_t kKeys = 4;  // The stage writes one, and each test three.

/// The ring's stores count as large if `cheap_records` is below kKeys.
Layout layout_with(std::uint64_t cheap_records) {
  Layout layout = real_layout();
  layout.settings.options.sweep_interval = Seconds(1);
  layout.settings.options.repair_interval = Seconds(1);
  layout.settings.horizon_lag = Seconds(2);
  layout.settings.cheap_sweep_records_max = cheap_records;
  layout.settings.sweep_pause_max = kPauseMax;
  return layout;
}

void report_items(LogStage& stage, std::uint64_t items) {
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.limits.items = items;
    machine->process->store().measure();
  }
}

/// Writes three keys and deletes one. The stores still count it, as they do if it has expired.
void hide_tombstone(LogStage& stage) {
  report_items(stage, kKeys);
  for (char name = 'a'; name <= 'c'; ++name) {
    stage.ask(0, Kind::Set, {&name, 1});
  }
  stage.ask(0, Kind::Delete);
  stage.run_for(kPurgeTime);
}

bool is_purged(LogStage& stage) {
  return std::ranges::all_of(stage.cluster.members(), [&](const Machine* machine) {
    return machine->server.find(LogStage::key('a'), stage.run.unix_ms()) == Entry{};
  });
}

class Sweeps : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, Sweeps, ::testing::Values(1U, 2U, 3U));

TEST_P(Sweeps, ALargeStoreWithoutKnownTombstonesWaitsForTheLongestPause) {
  LogStage stage(GetParam(), layout_with(kKeys - 1));
  hide_tombstone(stage);
  const unsigned listings = stage.node(0).server.listings;
  stage.run_for(kPauseMax / 2);
  EXPECT_EQ(stage.node(0).server.listings, listings);
  EXPECT_FALSE(is_purged(stage));
  stage.run_for(kPauseMax / 2);
  EXPECT_TRUE(is_purged(stage));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Sweeps, TombstonesEndThePause) {
  LogStage stage(GetParam(), layout_with(kKeys - 1));
  hide_tombstone(stage);
  report_items(stage, kKeys - 1);
  stage.run_for(kPurgeTime);
  EXPECT_TRUE(is_purged(stage));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Sweeps, ASmallStoreKeepsItsInterval) {
  LogStage stage(GetParam(), layout_with(kKeys));
  hide_tombstone(stage);
  EXPECT_TRUE(is_purged(stage));
  EXPECT_EQ(stage.finish(), "");
}

}  // namespace
}  // namespace kvferry::convergence::sim::sweep_test
