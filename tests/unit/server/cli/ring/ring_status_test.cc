#include "server/cli/ring/ring_status.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/node/report_sample.h"

namespace kvferry::cli::ring_status_test {
namespace {

using convergence::Condition;
using convergence::Report;

Report healthy_report() {
  return {.name = "dc1/a/0",
          .condition = Condition::Serving,
          .members = {{.name = "dc1/a/0", .is_self = true, .condition = Condition::Serving},
                      {.name = "dc1/b/0", .condition = Condition::Serving},
                      {.name = "dc1/c/0", .condition = Condition::Left}}};
}

TEST(RingStatus, ListsTheMembersAndThenWhatBlocksTheNode) {
  EXPECT_EQ(status_text(ring::make_report_sample()),
            "NODE       ADDRESS        STATE       REPAIRED  COMPARED  RECORDS    HINTS   CLOCK\n"
            "dc1/a/0 *  10.0.0.1:8101  recovering         -         -      101        -       -\n"
            "dc1/b/0    10.0.0.2:8101  serving            -     4.5 s      102        -  -0.1 s\n"
            "dc1/c/0    -              down               -         -        -  2.0 KiB       -\n"
            "\n"
            "RANGE  TERM  LEADER   FOLLOWERS (ENTRIES BEHIND)\n"
            "0 *      11  dc1/b/0  dc1/a/0 copying (12), dc1/c/0 down (13)\n"
            "500      14  none     dc1/b/0\n"
            "\n"
            "dc1/a/0 (*) is in state recovering; the ring is not healthy.\n"
            "recovery: 25 % (25 of 100 segments)\n"
            "unrepairable keys: 104; see the node's log, then free memory or run equal "
            "server versions\n"
            "blocked: dc1/c/0 is down\n");
}

TEST(RingStatus, DoesNotShowHealthyNodesAsBehindBecauseAnotherIsDown) {
  Report report = healthy_report();
  report.members[0].behind_seconds = 7;
  report.members[1].behind_seconds = 8;
  EXPECT_THAT(status_text(report), testing::HasSubstr("7.0 s"));
  report.members[1].condition = Condition::Down;
  EXPECT_THAT(status_text(report), testing::Not(testing::HasSubstr("7.0 s")));
  EXPECT_THAT(status_text(report), testing::HasSubstr("8.0 s"));
}

TEST(RingStatus, SaysWhatToDoAboutAMemberThatIsDown) {
  Report report = healthy_report();
  EXPECT_THAT(status_text(report), testing::Not(testing::HasSubstr("warning")));
  report.members[1].condition = Condition::Down;
  EXPECT_THAT(status_text(report), testing::HasSubstr("warning: start the members that are down"));
}

TEST(RingStatus, DoesNotShowTheRangesThatANodeOutsideTheRingImagines) {
  Report report = ring::make_report_sample();
  report.condition = Condition::Proposed;
  EXPECT_THAT(status_text(report), testing::Not(testing::HasSubstr("LEADER")));
}

TEST(RingStatus, IsHealthyOnlyIfNothingNeedsAttention) {
  EXPECT_TRUE(is_healthy(healthy_report()));
  for (const Condition condition :
       {Condition::Starting, Condition::Waiting, Condition::StoreDown, Condition::Recovering,
        Condition::Adopting, Condition::Leaving, Condition::Down, Condition::Off}) {
    Report report = healthy_report();
    report.members[1].condition = condition;
    EXPECT_FALSE(is_healthy(report)) << name_of(condition);
  }
  Report blocked = healthy_report();
  blocked.blocked_by = "something";
  EXPECT_FALSE(is_healthy(blocked));
  Report stuck = healthy_report();
  stuck.unrepairable_keys = 1;
  EXPECT_FALSE(is_healthy(stuck));
  EXPECT_FALSE(is_healthy({}));
}

TEST(RingStatus, NeedsALeaderAndNoCopyingInTheNodesOwnRanges) {
  Report report = healthy_report();
  report.ranges = ring::make_report_sample().ranges;
  EXPECT_FALSE(is_healthy(report));
  report.ranges[0].replicas[0].role = convergence::RangeReplicaReport::Role::Follower;
  EXPECT_TRUE(is_healthy(report));
  report.ranges[1].is_own = true;
  EXPECT_FALSE(is_healthy(report));
}

TEST(RingStatus, ShowsTheWorstOfManyRangesAndCountsTheRest) {
  Report report = healthy_report();
  EXPECT_THAT(status_text(report), testing::HasSubstr("runs without logs"));
  for (std::uint64_t number = 0; number < 300; ++number) {
    report.ranges.push_back({.name = std::to_string(number),
                             .leader = number == 150 ? "" : "a",
                             .replicas = {{.name = "b", .behind_entries = number}}});
  }
  const std::string text = status_text(report);
  EXPECT_THAT(text, testing::HasSubstr("BEHIND)\n"
                                       "150       0  none    b down (150)\n"
                                       "299       0  a       b down (299)\n"));
  EXPECT_THAT(text, testing::HasSubstr("(285)\nThese are 16 of 300 ranges"));
  EXPECT_THAT(text, testing::HasSubstr("LEADER  RANGES\na          299\nnone         1\n"));
}

TEST(RingStatus, NamesStoresThatRefuseWritesOrEvict) {
  Report report = healthy_report();
  report.store = {.limit_bytes = 2048, .evictions = 268};
  EXPECT_TRUE(is_healthy(report));
  EXPECT_THAT(status_text(report), testing::HasSubstr("has evicted 268 keys"));
  report.members[1].refuses_writes = true;
  EXPECT_FALSE(is_healthy(report));
  EXPECT_THAT(status_text(report), testing::HasSubstr("the store of dc1/b/0 refuses writes"));
}

TEST(RingStatus, ShowsEachLongCopyAndWarnsOfAShortageWithoutFailing) {
  Report report = healthy_report();
  report.store.copy_shortage = "lacks 1.0 MiB";
  report.transfers = {{"dc1/b/0", "dc1/a/0", convergence::shown_key("jobs\n"), 3 << 20, 425}};
  EXPECT_TRUE(is_healthy(report));
  EXPECT_THAT(
      status_text(report),
      testing::HasSubstr("copy: dc1/b/0 has 42 % of the key 'jobs\\x0a' (3.0 MiB) from dc1/a/0\n"));
  EXPECT_THAT(status_text(report), testing::HasSubstr("because this node lacks 1.0 MiB\n"));
}

TEST(RingStatus, SaysWhyTheNodesOwnReplicasAreCopying) {
  Report report = healthy_report();
  EXPECT_THAT(status_text(report), testing::Not(testing::HasSubstr("copying:")));
  report.ranges = {{.copy_cause = "rollback"}, {}, {.copy_cause = "rollback"}};
  EXPECT_THAT(
      status_text(report),
      testing::HasSubstr("copying: this node's replica of each of 2 ranges copies keys, "
                         "because it has applied entries that were never committed (rollback)"));
}

TEST(RingStatus, ShowsNoRecoveryBeforeItCanBegin) {
  Report report = ring::make_report_sample();
  report.condition = Condition::Waiting;
  EXPECT_THAT(status_text(report), testing::Not(testing::HasSubstr("recovery:")));
}

TEST(RingStatus, WarnsOfEachNoticeThatDoesNotBlockTheNode) {
  Report report = healthy_report();
  report.blocked_by = "first";
  report.notices = {{.text = "first"}, {.text = "second\x1b"}};
  const std::string text = status_text(report);
  EXPECT_THAT(text, testing::HasSubstr("blocked: first\n"));
  EXPECT_THAT(text, testing::HasSubstr("warning: second"));
  EXPECT_THAT(text, testing::Not(testing::HasSubstr("warning: first")));
  EXPECT_THAT(text, testing::Not(testing::HasSubstr("\x1b")));
}

TEST(RingStatus, WarnsOfAChangeThatLeavesNoSpareReplica) {
  using Kind = convergence::OperatorCommand::Kind;
  Report report = healthy_report();
  report.members[2].condition = Condition::Serving;
  EXPECT_THAT(change_warning_text({.kind = Kind::Leave}, report),
              testing::HasSubstr("2 replicas of each key and no spare replica"));
  EXPECT_THAT(change_warning_text({.kind = Kind::ForcedRemove, .node = "dc1/c/0"}, report),
              testing::AllOf(testing::HasSubstr("are lost"), testing::HasSubstr("no spare")));
  EXPECT_EQ(change_warning_text({.kind = Kind::Repair}, report), "");
  report.members.push_back({.name = "dc1/a/9", .condition = Condition::Serving});
  EXPECT_EQ(change_warning_text({.kind = Kind::Leave}, report), "");
}

TEST(RingStatus, EscapesTheNodesText) {
  Report report = healthy_report();
  report.name = report.blocked_by = report.members[1].name = report.members[1].address = "\x1b[2J";
  report.ranges = {
      {.name = report.name, .leader = report.name, .replicas = {{.name = report.name}}}};
  EXPECT_THAT(status_text(report), testing::Not(testing::HasSubstr("\x1b")));
}

TEST(RingStatus, ShowsAHundredPercentOnlyAtTheEnd) {
  EXPECT_EQ(segments_text({}), "starting");
  EXPECT_EQ(segments_text({.done = 999, .total = 1000}), "99 % (999 of 1000 segments)");
  EXPECT_EQ(scrubbed_keys_text({.done = 12, .total = 10}), "12 of about 12 keys");
}

}  // namespace
}  // namespace kvferry::cli::ring_status_test
