#include "ring/engine/ranges/tenures.h"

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
  return parse_marks(state.tenures.back().marks).standing;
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
  log::Marks marks{.standing = log::Standing::Current, .term = 1};
  std::vector<StoredMarks> stored;
  for (const log::Sequence sequence : {1U, 2U}) {
    marks.advance({.position = {1, sequence}});
    stored.push_back({kSlot, encode(marks)});
  }
  load_marks(state, stored);
  marks = parse_marks(state.tenures.front().marks);
  EXPECT_EQ(marks.standing, log::Standing::Copying);
  EXPECT_EQ(marks.position, (log::Position{1, 1}));
}

TEST(Tenures, DamagedMarksCountAsALoss) {
  log::Marks marks{.standing = log::Standing::Current};
  EXPECT_EQ(parse_marks(encode(marks)).standing, log::Standing::Current);
  EXPECT_EQ(parse_marks(encode(marks) + "x").standing, log::Standing::Lost);
  marks.position.sequence = log::kCounterMax + 1;
  EXPECT_EQ(parse_marks(encode(marks)).standing, log::Standing::Lost);
}

}  // namespace
}  // namespace kvferry::convergence::tenures_test
