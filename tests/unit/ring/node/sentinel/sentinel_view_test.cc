#include "ring/node/sentinel/sentinel_view.h"

#include <gtest/gtest.h>

namespace kvferry::ring {
namespace {

using convergence::Condition;

class SentinelViewTest : public testing::Test {
 protected:
  SentinelViewTest() {
    for (const char* const name : {"a", "b", "c"}) {
      convergence::MemberReport& member = report_.members.emplace_back();
      member.name = name;
      member.is_local = true;
      member.condition = Condition::Serving;
      member.client_ports = {.data = {name, 1}, .sentinel = {name, 2}};
    }
    report_.ranges.emplace_back().leader = "b";
  }
  std::string primary() const {
    return sentinel_view_of("ring", report_).primary.value_or(convergence::HostPort{"none"}).host;
  }

  convergence::Report report_;
};

TEST_F(SentinelViewTest, NamesTheLeaderWhileItServes) {
  EXPECT_EQ(primary(), "b");
  report_.members[1].condition = Condition::Recovering;
  EXPECT_EQ(primary(), "a");
  report_.members[0].condition = report_.members[2].condition = Condition::Down;
  EXPECT_EQ(primary(), "none");
}

TEST_F(SentinelViewTest, LeavesOutOtherDatacentersAndNodesWithoutThePort) {
  report_.members[0].client_ports = {};
  report_.members[1].is_local = false;
  EXPECT_EQ(primary(), "c");
  EXPECT_EQ(sentinel_view_of("ring", report_).nodes.size(), 1U);
}

}  // namespace
}  // namespace kvferry::ring
