#include "ring/engine/keyspace/walk_plan.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::walk_plan_test {
namespace {

/// The nodes take turns among three racks, and each has two tokens.
std::shared_ptr<const Layout> layout_for(std::size_t self, std::uint32_t count = 9) {
  std::vector<RosterEntry> members;
  for (std::uint32_t i = 0; i < count; ++i) {
    members.push_back(
        entry_of({.datacenter = "dc",
                  .rack = std::to_string(i % 3),
                  .tokens = {{.magnitude = i << 20U}, {.magnitude = (40 - i) << 20U}}}));
  }
  return Layout::make({}, members, members[self]).value();
}

Stamp incarnation_of(NodeId id) {
  return {.time = id};
}

TEST(WalkPlan, ReadsEachStoreOfItsRackOnceAndContinuesOnAnotherNode) {
  const auto layout = layout_for(1);
  const auto other_layout = layout_for(5);
  WalkPlan plan(*layout, layout->ranges());
  WalkPlan other(*other_layout, other_layout->ranges());
  int stores = 0;
  for (; !plan.is_over(); ++stores) {
    const NodeId owner = plan.range().owners.front().id;
    for (const std::uint64_t store_cursor : {1U, 0xffffffffU, 0U}) {
      plan.advance(owner, incarnation_of(owner), store_cursor);
      const std::uint64_t cursor = plan.cursor().value();
      EXPECT_LT(cursor, std::uint64_t{1} << 53U);
      ASSERT_EQ(cursor == 0, plan.is_over());
      if (cursor != 0) {
        other.resume(cursor, incarnation_of);
        EXPECT_EQ(other.position(), plan.position());
        EXPECT_EQ(other.range().places, plan.range().places);
      }
    }
  }
  EXPECT_EQ(stores, 3);
}

TEST(WalkPlan, StartsAgainForACursorOfAnotherIncarnationOrRing) {
  const auto layout = layout_for(0);
  WalkPlan plan(*layout, layout->ranges());
  const NodeId owner = plan.range().owners.back().id;
  plan.advance(owner, incarnation_of(owner), 77);
  const std::uint64_t cursor = plan.cursor().value();
  plan.resume(cursor, [](NodeId) { return Stamp{.time = 1}; });
  EXPECT_EQ(plan.position(), WalkPosition{});
  const auto grown = layout_for(0, 10);
  WalkPlan other(*grown, grown->ranges());
  for (const std::uint64_t foreign : {cursor, std::uint64_t{1}, ~std::uint64_t{0}}) {
    other.resume(foreign, incarnation_of);
    EXPECT_EQ(other.position(), WalkPosition{});
  }
}

std::vector<const Range*> ranges_that_are(bool is_own, const Layout& layout) {
  std::vector<const Range*> ranges;
  for (const Range& range : layout.ranges()) {
    if (range.is_own == is_own) {
      ranges.push_back(&range);
    }
  }
  return ranges;
}

TEST(WalkPlan, KeepsTheRangesOfItsCursorAndCoversAllIfThatIsOutdated) {
  const auto layout = layout_for(3);
  const std::vector<const Range*> own = ranges_that_are(true, *layout);
  ASSERT_GT(own.size(), 1U);
  WalkPlan plan(*layout, layout->ranges());
  plan.narrow_in_cursor({own.front()});
  const NodeId self = plan.range().owners.front().id;
  plan.advance(self, incarnation_of(self), 77);

  WalkPlan later(*layout, layout->ranges());
  later.narrow_in_cursor({own.back()});
  later.resume(plan.cursor().value(), incarnation_of);
  EXPECT_EQ(later.range_count(), 1U);
  EXPECT_EQ(&later.range(), own.front());
  EXPECT_EQ(later.position(), plan.position());

  const auto grown = layout_for(3, 10);
  WalkPlan outdated(*grown, grown->ranges());
  outdated.narrow_in_cursor(ranges_that_are(true, *grown));
  outdated.resume(plan.cursor().value(), incarnation_of);
  EXPECT_EQ(outdated.range_count(), grown->ranges().size());
  EXPECT_EQ(outdated.position(), WalkPosition{});
}

TEST(WalkPlan, CoversAllRangesIfACursorCannotHoldTheWantedOnes) {
  const auto layout = layout_for(0);
  WalkPlan plan(*layout, layout->ranges());
  plan.narrow_in_cursor(ranges_that_are(false, *layout));
  EXPECT_EQ(plan.range_count(), layout->ranges().size());
}

TEST(WalkPlan, HasNoCursorForAStoreCursorThatDoesNotFit) {
  const auto layout = layout_for(0);
  WalkPlan plan(*layout, layout->ranges());
  plan.advance(plan.range().owners.front().id, {}, std::uint64_t{1} << 50U);
  EXPECT_FALSE(plan.cursor());
}

}  // namespace
}  // namespace kvferry::convergence::walk_plan_test
