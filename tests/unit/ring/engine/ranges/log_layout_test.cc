#include "ring/engine/ranges/log_layout.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::log_layout_test {
namespace {

RosterEntry member(const std::string& datacenter, const std::string& rack, std::uint32_t token) {
  return entry_of({.datacenter = datacenter, .rack = rack, .tokens = {{.magnitude = token}}});
}

std::vector<RosterEntry> three_racks_of_six() {
  std::vector<RosterEntry> members;
  for (const char* const rack : {"a", "b", "c"}) {
    for (std::uint32_t node = 0; node < 6; ++node) {
      members.push_back(member("east", rack, UINT32_MAX / 6 * node));
    }
  }
  return members;
}

LogLayout logs_of(const std::vector<RosterEntry>& members, const std::string& ordering) {
  return {Layout::make({}, members, members.front()).value(), ordering};
}

TEST(LogLayout, EachRackPrefersToLeadAnEqualShare) {
  const LogLayout logs = logs_of(three_racks_of_six(), "");
  std::map<std::uint32_t, int> led;
  for (const LogRange& range : logs.ranges) {
    ++led[range.members.front().rack];
  }
  EXPECT_EQ(led, (std::map<std::uint32_t, int>{{0, 2}, {1, 2}, {2, 2}}));
}

TEST(LogLayout, AJoinChangesOnlyTheRangeThatItSplitsOnAnyNode) {
  std::vector<RosterEntry> members = three_racks_of_six();
  const LogLayout before = logs_of(members, "");
  members.push_back(member("east", "b", 1000));
  std::ranges::reverse(members);
  const LogLayout after = logs_of(members, "");
  const auto remains = [&](const LogRange& range) { return after.find(range.shape) != nullptr; };
  EXPECT_EQ(std::ranges::count_if(before.ranges, remains), 5);
}

TEST(LogLayout, SeveralDatacentersNeedOneThatOrders) {
  std::vector<RosterEntry> members = {member("east", "a", 0)};
  EXPECT_EQ(logs_of(members, "local").ranges.size(), 1U);
  members.push_back(member("west", "a", 0));
  for (const char* const ordering : {"", "local", "north"}) {
    EXPECT_TRUE(logs_of(members, ordering).ranges.empty()) << ordering;
  }
  const LogLayout logs = logs_of(members, "west");
  EXPECT_EQ(logs.ranges.at(0).voters, std::vector{id_of(members.back())});
  EXPECT_FALSE(logs.is_local);
}

}  // namespace
}  // namespace kvferry::convergence::log_layout_test
