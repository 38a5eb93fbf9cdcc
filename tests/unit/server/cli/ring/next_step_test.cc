#include "server/cli/ring/next_step.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/cli/ring/node_names.h"

namespace kvferry::cli::next_step_test {
namespace {

using convergence::Condition;
using convergence::Notice;
using convergence::Report;
using testing::EndsWith;
using testing::StartsWith;

Report serving_ring() {
  return {.name = "dc1/a/0",
          .condition = Condition::Serving,
          .members = {
              {.name = "dc1/a/0",
               .address = "10.0.1.2:8101",
               .is_self = true,
               .condition = Condition::Serving},
              {.name = "dc1/b/0", .address = "10.0.2.2:8101", .condition = Condition::Serving},
              {.name = "dc1/c/0", .address = "[fd00::3]:8101", .condition = Condition::Serving}}};
}

Report with_notice(Notice::Kind kind, const std::string& node) {
  Report report = serving_ring();
  report.blocked_by = "it is kept out";
  report.notices = {{.kind = kind, .node = node, .address = "10.0.4.2:8101", .is_blocking = true}};
  return report;
}

TEST(NextStep, SaysWaitOnlyIfTheObstacleEndsByItself) {
  Report report = serving_ring();
  report.members[1].condition = Condition::Recovering;
  EXPECT_EQ(next_step_text(report, "host:1"), "next: the ring is healing by itself, so wait.\n");
  report.blocked_by = "check the firewall";
  EXPECT_THAT(next_step_text(report, "host:1"), EndsWith(":\n  kvferry ring status host:1\n"));
}

TEST(NextStep, GivesNoMemberUpBeforeTheFirstContactHasEnded) {
  Report report = serving_ring();
  report.members[1].condition = Condition::Down;
  EXPECT_THAT(next_step_text(report, "host:1"), StartsWith("next: start the node on 10.0.2.2"));
  report.is_contacting = true;
  EXPECT_EQ(next_step_text(report, "host:1"), "next: the ring is healing by itself, so wait.\n");
}

TEST(NextStep, AdvisesMakingRoomOnlyIfTheCauseOfARejectedKeyIsUnknown) {
  Report report = serving_ring();
  report.unrepairable_keys = 1;
  EXPECT_THAT(next_step_text(report, "host:1"), StartsWith("next: make room"));
  report.blocked_by = report.copy_obstacle = "give all nodes the same product";
  EXPECT_THAT(next_step_text(report, "host:1"), StartsWith("next: do what the line 'blocked:'"));
}

TEST(NextStep, GivesTheSeedOfAProposedNode) {
  EXPECT_THAT(next_step_text(with_notice(Notice::Kind::Proposed, "dc1/c/7"), "host:1"),
              EndsWith("\n  kvferry ring add host:1 10.0.4.2:8101:c:dc1:7\n"));
}

TEST(NextStep, StartsAMemberBeforeItOffersToGiveItUp) {
  Report report = serving_ring();
  report.members[1].condition = Condition::Down;
  const std::string text = next_step_text(report, "host:1");
  EXPECT_THAT(text, StartsWith("next: start the node on 10.0.2.2:\n  systemctl start kvferry\n"
                               "Only if it is gone for good, "));
  EXPECT_THAT(text, EndsWith("\n  kvferry ring remove host:1 dc1/b/0\n"));
}

TEST(NextStep, AReplacementTakesThePlaceOfTheDeadMember) {
  Report report = serving_ring();
  report.members[1].condition = Condition::Down;
  EXPECT_THAT(
      next_step_text(report, "host:1"),
      testing::HasSubstr("'kvferry ring init --update DIR --remove 10.0.2.2:8101 NEW_HOST:b:dc1'"));
}

TEST(NextStep, AServingNodeLeavesTheForceToThePeerThatRecovers) {
  Report report = serving_ring();
  report.blocked_by = "the log needs dc1/c/0";
  report.force.action = convergence::ForceReport::Action::EndRecovery;
  report.members[2].condition = Condition::Down;
  EXPECT_THAT(next_step_text(report, "host:1"), EndsWith("\n  kvferry ring force host:1\n"));

  report.members[1].condition = Condition::Recovering;
  EXPECT_THAT(next_step_text(report, "host:1"),
              EndsWith("run this on 10.0.2.2:\n  kvferry ring status\n"));

  report.condition = report.members[0].condition = Condition::Recovering;
  EXPECT_THAT(next_step_text(report, "host:1"), EndsWith("\n  kvferry ring force host:1\n"));
}

TEST(NextStep, OffersAForcedFailoverOnlyAfterStartingTheMembersThatAreDown) {
  Report report = serving_ring();
  report.ordering.is_fenced = true;
  EXPECT_THAT(next_step_text(report, "host:1"), testing::Not(testing::HasSubstr("--force")));
  report.members[1].condition = report.members[2].condition = Condition::Down;
  const std::string text = next_step_text(report, "host:1");
  EXPECT_THAT(text, StartsWith("next: start the node on 10.0.2.2 and [fd00::3]:\n"
                               "  systemctl start kvferry\nOnly if they are gone for good, "));
  EXPECT_THAT(text, EndsWith("\n  kvferry ring failover --force host:1 dc1\n"));
}

TEST(NextStep, PrefersAWaitingReplacementToRemovingADeadMember) {
  Report report = with_notice(Notice::Kind::Proposed, "dc1/c/0");
  report.blocked_by.clear();
  report.notices.front().is_blocking = false;
  report.members[2].condition = Condition::Down;
  EXPECT_THAT(next_step_text(report, "host:1"),
              EndsWith("\n  kvferry ring add host:1 10.0.4.2:8101:c:dc1:0\n"));
}

TEST(NextStep, AnotherHostsNameStaysOneWordInAShell) {
  EXPECT_THAT(next_step_text(with_notice(Notice::Kind::Proposed, "dc1/$(id)'/7"), "host:1"),
              EndsWith(" '10.0.4.2:8101:$(id)'\\'':dc1:7'\n"));
}

TEST(NextStep, ANodeThatIsOutvotedDoesNotAdviseDiscardingTheMajority) {
  Report report = serving_ring();
  report.condition = Condition::Foreign;
  report.force.action = convergence::ForceReport::Action::ChooseHistory;
  EXPECT_THAT(next_step_text(report, "host:1"),
              EndsWith("on a node that serves:\n  kvferry ring force\n"));
}

TEST(NodeNames, EverySpellingFindsTheNode) {
  const Report report = with_notice(Notice::Kind::Proposed, "dc1/c/7");
  for (const char* const given :
       {"10.0.4.2", "10.0.4.2:8101", "10.0.4.2:c:dc1", "10.0.4.2:8101:c:dc1"}) {
    EXPECT_EQ(*find_added_node(given, report), "10.0.4.2:8101:c:dc1:7") << given;
  }
  EXPECT_FALSE(find_added_node("10.0.4.2:b:dc1", report));
  for (const char* const given :
       {"[fd00::3]", "[fd00::3]:c:dc1", "[fd00::3]:8101:c:dc1:0", "dc1/c/0"}) {
    EXPECT_EQ(*find_removed_node(given, report), "dc1/c/0") << given;
  }
}

TEST(NodeNames, AnUnannouncedHostTakesThePlaceOfTheOneMemberThatIsDownOrHasLeft) {
  Report report = serving_ring();
  EXPECT_FALSE(find_moved_node("10.0.9.2", report));
  report.members[1].condition = Condition::Left;
  EXPECT_EQ(*find_moved_node("10.0.9.2", report), "10.0.9.2:8101:b:dc1:0");
  report.members[2].condition = Condition::Down;
  EXPECT_EQ(*find_moved_node("10.0.9.2", report), "10.0.9.2:8101:c:dc1:0");
  report.members[1].condition = Condition::Down;
  EXPECT_FALSE(find_moved_node("10.0.9.2", report));
  EXPECT_EQ(*find_moved_node("[fd00::9]:b:dc1", report), "[fd00::9]:8101:b:dc1:0");
}

TEST(NodeNames, AHostWithTwoNodesNeedsItsPort) {
  Report report = serving_ring();
  report.members[1].address = "10.0.1.2:9101";
  EXPECT_FALSE(find_removed_node("10.0.1.2", report));
  EXPECT_EQ(*find_removed_node("10.0.1.2:9101", report), "dc1/b/0");
}

}  // namespace
}  // namespace kvferry::cli::next_step_test
