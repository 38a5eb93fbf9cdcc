#include "ring/node/sentinel/sentinel_events.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::ring::sentinel_events_test {
namespace {

/// The node a is the primary, and c has no `primary_listen`.
class SentinelEventsTest : public testing::Test {
 protected:
  SentinelEventsTest() {
    for (const std::string name : {"a", "b", "c"}) {
      view_.nodes.push_back({.id = name,
                             .ports = {.data = {name, 1}, .reports_roles = name != "c"},
                             .is_serving = true});
    }
    view_.primary = view_.nodes.front();
    EXPECT_EQ(published(), "");
  }
  std::string published(int seconds_later = 0) {
    now_ += base::Seconds(seconds_later);
    std::string text;
    for (const SentinelEvents::Event& event : events_.follow(view_, now_)) {
      text.append(event.channel).append(" ").append(event.message).append(";");
    }
    return text;
  }

  SentinelView view_{.name = "ring"};
  SentinelEvents events_;
  base::SteadyTime now_;
};

TEST_F(SentinelEventsTest, AHealthyRingPublishesNothing) {
  EXPECT_EQ(published(6) + published(6) + published(600), "");
}

TEST_F(SentinelEventsTest, EachChangeOfAReplicaIsPublishedOnce) {
  view_.nodes[1].is_serving = view_.nodes[2].is_serving = false;
  EXPECT_EQ(published(), "+sdown slave b:1 b 1 @ ring a 1;");
  EXPECT_EQ(published(), "");
  view_.nodes[1].is_serving = view_.nodes[2].is_serving = true;
  EXPECT_EQ(published(), "-sdown slave b:1 b 1 @ ring a 1;");
  EXPECT_EQ(published(), "");
}

TEST_F(SentinelEventsTest, TheReturnOfAReplicaIsPublishedAlthoughItWasUnlistedMeanwhile) {
  const std::vector<SentinelView::Node> healthy = view_.nodes;
  view_.nodes[1].is_serving = false;
  EXPECT_EQ(published(), "+sdown slave b:1 b 1 @ ring a 1;");
  view_.nodes.resize(1);
  EXPECT_EQ(published(), "");
  view_.nodes = healthy;
  EXPECT_EQ(published(), "-sdown slave b:1 b 1 @ ring a 1;");
}

TEST_F(SentinelEventsTest, TheReplicasAreAnnouncedTwiceAfterTheElectionsResult) {
  view_.nodes[0].is_serving = false;
  view_.primary = view_.nodes[1];
  view_.is_provisional = true;
  EXPECT_EQ(published(1), "");
  view_.is_provisional = false;
  EXPECT_EQ(published(1), "+switch-master ring a 1 b 1;+sdown slave a:1 a 1 @ ring b 1;");
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(published(5), "");
    EXPECT_EQ(published(1), "+slave slave a:1 a 1 @ ring b 1;");
  }
  EXPECT_EQ(published(600), "");
}

TEST_F(SentinelEventsTest, TheClientsOfAStandInReturnToAConfirmedPrimary) {
  view_.primary = view_.nodes[1];
  view_.is_provisional = true;
  EXPECT_EQ(published(), "");
  view_.primary = view_.nodes[0];
  view_.is_provisional = false;
  EXPECT_EQ(published(), "+switch-master ring b 1 a 1;");
}

}  // namespace
}  // namespace kvferry::ring::sentinel_events_test
