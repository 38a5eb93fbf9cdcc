#include "ring/engine/state/layout.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::layout_test {
namespace {

RosterEntry member(const std::string& datacenter, const std::string& rack, std::uint32_t token) {
  return entry_of({.datacenter = datacenter, .rack = rack, .tokens = {{.magnitude = token}}});
}

std::vector<RosterEntry> members() {
  return {member("east", "a", 1U << 30), member("east", "a", 3U << 30), member("east", "b", 7),
          member("west", "a", 9)};
}

std::shared_ptr<const Layout> layout_for(const RosterEntry& self) {
  return Layout::make({}, members(), self).value();
}

std::vector<NodeId> ids_of(const std::vector<Owner>& owners) {
  std::vector<NodeId> ids;
  for (const Owner& owner : owners) {
    ids.push_back(owner.id);
  }
  return ids;
}

TEST(Layout, ListsTheOwnRackFirstAndOtherDatacentersLast) {
  const auto layout = layout_for(members()[2]);
  for (const Range& range : layout->ranges()) {
    EXPECT_TRUE(range.is_own);
    EXPECT_EQ(range.owners.front().id, id_of(members()[2]));
    EXPECT_EQ(range.owners.back().id, id_of(members()[3]));
  }
  EXPECT_EQ(layout->partners().size(), 3U);
  EXPECT_EQ(layout->partners().back(), id_of(members()[3]));
}

TEST(Layout, AllNodesAgreeOnTheHashAndOnTheOrderOfLeaders) {
  const auto first = layout_for(members()[0]);
  std::vector<RosterEntry> reversed = members();
  std::ranges::reverse(reversed);
  const auto other = Layout::make({}, reversed, reversed.front()).value();
  EXPECT_EQ(other->hash(), first->hash());
  for (int i = 0; i < 50; ++i) {
    const std::string key = "key" + std::to_string(i);
    EXPECT_EQ(ids_of(other->range_of(key).leaders), ids_of(first->range_of(key).leaders));
  }
}

TEST(Layout, TheNodesOfARackShareOutAllPlaces) {
  PlaceSet both = layout_for(members()[0])->owned();
  EXPECT_FALSE(both.overlaps(layout_for(members()[1])->owned()));
  both.add(layout_for(members()[1])->owned());
  EXPECT_EQ(both, layout_for(members()[2])->owned());
}

TEST(Layout, ANodeThatIsNoMemberOwnsNothing) {
  const auto layout = layout_for(member("west", "gone", 1));
  EXPECT_TRUE(layout->owned().empty());
  EXPECT_TRUE(layout->partners().empty());
  EXPECT_EQ(layout->ranges().front().owners.front().id, id_of(members()[3]));
}

TEST(Layout, FindsACommonRangeOnlyForKeysWithTheSameOwners) {
  const auto layout = layout_for(members()[0]);
  std::vector<std::string> keys;
  EXPECT_EQ(layout->common_range(keys), nullptr);
  keys.emplace_back("0");
  while (&layout->range_of(keys.back()) == &layout->range_of("0")) {
    EXPECT_EQ(layout->common_range(keys), &layout->range_of("0"));
    keys.push_back(std::to_string(keys.size()));
  }
  EXPECT_EQ(layout->common_range(keys), nullptr);
}

TEST(Layout, RefusesMoreDatacentersThanASetHolds) {
  std::vector<RosterEntry> many;
  while (many.size() < kDatacentersMax) {
    many.push_back(member("dc" + std::to_string(many.size()), "a", 1));
  }
  EXPECT_EQ(Layout::make({}, many, many.front()).value()->all_datacenters(), ~DatacenterSet{0});
  many.push_back(member("one more", "a", 1));
  EXPECT_FALSE(Layout::make({}, many, many.front()));
}

}  // namespace
}  // namespace kvferry::convergence::layout_test
