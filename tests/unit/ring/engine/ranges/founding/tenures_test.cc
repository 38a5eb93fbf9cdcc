#include "ring/engine/ranges/founding/tenures.h"

#include <gtest/gtest.h>

#include "ring/model/codec.h"

namespace kvferry::convergence::tenures_test {
namespace {

constexpr NodeId kSelf = 1;
constexpr std::uint64_t kSlot = 7;

PlaceSet places(std::uint64_t first = 0, std::uint64_t last = 99) {
  PlaceSet set;
  set.append({first, last});
  return set;
}

Charter charter(std::uint64_t time) {
  return {.ballot = {.time = time}, .voters = {kSelf, 2, 3}, .heirs = {kSelf}};
}

log::Standing join(LogState& state, std::uint64_t time) {
  join_log(state, kSelf, {.charter = charter(time), .places = places(), .slot = kSlot});
  return parse_hard_state(state.tenures.back().hard_state).standing;
}

TEST(Tenures, AnHeirIsCurrentOnlyIfItStillHasTheFoundersFence) {
  LogState state;
  EXPECT_EQ(join(state, 1), log::Standing::Lost);
  raise_fence(state, places(), charter(2).ballot);
  EXPECT_EQ(join(state, 2), log::Standing::Current);
  EXPECT_EQ(join(state, 3), log::Standing::Copying);
  EXPECT_EQ(state.tenures.size(), 1U);
}

TEST(Tenures, ANodeJoinsNoLogTwiceAndNoneBelowAFence) {
  LogState state;
  raise_fence(state, places(50), charter(5).ballot);
  EXPECT_TRUE(may_join(state, charter(4), places(0, 49)));
  EXPECT_FALSE(may_join(state, charter(4), places(0, 50)));
  EXPECT_TRUE(may_join(state, charter(5), places()));
  join(state, 5);
  EXPECT_FALSE(may_join(state, charter(5), places()));
  drop_tenures(state, places());
  EXPECT_FALSE(may_join(state, charter(5), places()));
}

TEST(Tenures, ServersThatDisagreeLeaveACopyAtTheLowerPosition) {
  LogState state;
  join(state, 1);
  log::HardState hard_state{.standing = log::Standing::Current, .term = 1};
  std::vector<StoredHardState> stored;
  for (const log::Sequence sequence : {1U, 2U}) {
    hard_state.advance({.position = {1, sequence}});
    stored.push_back({kSlot, encode(hard_state)});
  }
  load_hard_states(state, stored);
  hard_state = parse_hard_state(state.tenures.front().hard_state);
  EXPECT_EQ(hard_state.standing, log::Standing::Copying);
  EXPECT_EQ(hard_state.position, (log::Position{1, 1}));
}

TEST(Tenures, OnlyAnExactCopyKeepsARememberedPosition) {
  log::HardState hard_state{.standing = log::Standing::Current, .term = 1};
  hard_state.advance({.position = {1, 1}});
  LogState state;
  remember_positions(
      state, {{.charter = charter(1), .places = places(), .hard_state = encode(hard_state)}}, {});
  mark_inexact(state, places(), true);
  ASSERT_EQ(state.tenures.size(), 1U);
  EXPECT_TRUE(is_remembered(state.tenures.front()));
  mark_inexact(state, places());
  EXPECT_TRUE(state.tenures.empty());
}

TEST(Tenures, DamagedMarksCountAsALoss) {
  log::HardState hard_state{.standing = log::Standing::Current};
  EXPECT_EQ(parse_hard_state(encode(hard_state)).standing, log::Standing::Current);
  EXPECT_EQ(parse_hard_state(encode(hard_state) + "x").standing, log::Standing::Lost);
  hard_state.position.sequence = log::kCounterMax + 1;
  EXPECT_EQ(parse_hard_state(encode(hard_state)).standing, log::Standing::Lost);
}

}  // namespace
}  // namespace kvferry::convergence::tenures_test
