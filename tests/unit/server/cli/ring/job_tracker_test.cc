#include "server/cli/ring/job_tracker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/gossip/node_config.h"

namespace kvferry::cli::job_tracker_test {
namespace {

using convergence::Condition;
using testing::HasSubstr;
using Kind = convergence::OperatorCommand::Kind;
using State = JobTracker::State;

class JobTrackerTest : public testing::Test {
 protected:
  JobTracker start(Kind kind, const char* node = "") const {
    return JobTracker({.kind = kind, .node = node}, report_);
  }
  State state_after(JobTracker& tracker, base::Millis wait = {}) {
    now_ += wait;
    const JobTracker::Step step = tracker.observe(report_, now_);
    text_ = step.text;
    return step.state;
  }

  convergence::Report report_{
      .name = "dc1/a/0",
      .condition = Condition::Serving,
      .members = {{.name = "dc1/a/0", .is_self = true, .condition = Condition::Serving},
                  {.name = "dc1/a/9", .address = "10.0.0.2:8101", .condition = Condition::Down}}};
  base::SteadyTime now_{};
  std::string text_;
};

TEST_F(JobTrackerTest, ARepairEndsWithARunAfterTheCommand) {
  report_.repair = {.runs = 3, .is_running = true};
  report_.counters.repaired_keys[0] = 10;
  JobTracker tracker = start(Kind::Repair);
  report_.repair = {.runs = 4, .is_running = true, .done = 1, .total = 4};
  report_.counters.repaired_keys[3] = 7;
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(text_, "25 % (1 of 4 segments), keys copied: 7");
  report_.repair = {.runs = 5};
  EXPECT_EQ(state_after(tracker), State::Finished);
  EXPECT_EQ(text_, "finished; keys copied to dc1/a/0: 7");
}

TEST_F(JobTrackerTest, ARepairThatSkippedAReplicaIsNoSuccess) {
  report_.members[1].synced_age_seconds = 60;
  JobTracker tracker = start(Kind::Repair);
  report_.repair.runs = 1;
  EXPECT_EQ(state_after(tracker), State::Failed);
  EXPECT_THAT(text_, HasSubstr("dc1/a/9 is down and was not compared"));
  report_.members[1].condition = Condition::Serving;
  report_.unrepairable_keys = 1;
  EXPECT_EQ(state_after(tracker), State::Failed);
  EXPECT_THAT(text_, HasSubstr("cannot be copied"));
}

TEST_F(JobTrackerTest, AScrubReportsWhatItFound) {
  report_.counters.content_mismatches = 5;
  JobTracker tracker = start(Kind::Scrub);
  EXPECT_EQ(state_after(tracker), State::Running);
  report_.scrub.runs = 1;
  report_.counters.content_mismatches = 7;
  report_.counters.adopted_keys = 1;
  EXPECT_EQ(state_after(tracker), State::Finished);
  EXPECT_EQ(text_, "finished; keys that differed: 2, keys adopted: 1");
}

TEST_F(JobTrackerTest, AJobThatTheNodeHasForgottenFails) {
  for (const Kind kind : {Kind::Repair, Kind::Scrub, Kind::Leave, Kind::Remove}) {
    JobTracker tracker = start(kind, "dc1/a/9");
    EXPECT_EQ(state_after(tracker), State::Running);
    EXPECT_EQ(state_after(tracker, JobTracker::kIdleMax - base::Millis(1)), State::Running);
    EXPECT_EQ(state_after(tracker, base::Millis(1)), State::Failed);
    EXPECT_THAT(text_, HasSubstr("try again"));
  }
}

TEST_F(JobTrackerTest, ABlockedJobIsAwaited) {
  JobTracker tracker = start(Kind::Repair);
  report_.blocked_by = "a peer is down";
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(state_after(tracker, 100 * JobTracker::kIdleMax), State::Running);
}

TEST_F(JobTrackerTest, ALeaveEndsWhenTheNodeHasLeft) {
  JobTracker tracker = start(Kind::Leave);
  report_.condition = Condition::Leaving;
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(state_after(tracker, 100 * JobTracker::kIdleMax), State::Running);
  report_.condition = Condition::Left;
  EXPECT_EQ(state_after(tracker), State::Finished);
}

TEST_F(JobTrackerTest, AJoinEndsOnlyWhenTheNodeServes) {
  JobTracker tracker = start(Kind::Join);
  for (const Condition condition :
       {Condition::Left, Condition::Starting, Condition::Waiting, Condition::StoreDown,
        Condition::Recovering, Condition::Adopting}) {
    report_.condition = condition;
    EXPECT_EQ(state_after(tracker, JobTracker::kIdleMax), State::Running) << name_of(condition);
  }
  report_.condition = Condition::Serving;
  EXPECT_EQ(state_after(tracker), State::Finished);
}

TEST_F(JobTrackerTest, AForceEndsWithTheRecovery) {
  report_.condition = Condition::Recovering;
  JobTracker tracker = start(Kind::Force);
  EXPECT_EQ(state_after(tracker), State::Running);
  report_.condition = Condition::Adopting;
  EXPECT_EQ(state_after(tracker), State::Finished);
}

TEST_F(JobTrackerTest, AForceFailsWithTheNodesAdviceIfARangeGetsNoLeader) {
  JobTracker tracker = start(Kind::Force);
  report_.condition = Condition::Serving;
  report_.ranges = {{.is_own = true}};
  report_.blocked_by = "remove the lost members";
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(state_after(tracker, JobTracker::kAdmissionTimeMax), State::Failed);
  EXPECT_THAT(text_, HasSubstr("remove the lost members"));
}

TEST_F(JobTrackerTest, AForceOfAWaitingNodeEndsAtOnce) {
  report_.condition = Condition::Waiting;
  JobTracker tracker = start(Kind::Force);
  EXPECT_EQ(state_after(tracker), State::Finished);
}

TEST_F(JobTrackerTest, ARemovalWaitsForTheNodesThatGainRanges) {
  JobTracker tracker = start(Kind::Remove, "10.0.0.2:8101");
  report_.members.pop_back();
  EXPECT_EQ(state_after(tracker), State::Running);
  report_.members[0].condition = Condition::Recovering;
  EXPECT_EQ(state_after(tracker, JobTracker::kRemovalSettleTime), State::Running);
  EXPECT_THAT(text_, HasSubstr("dc1/a/0 is recovering"));
  report_.members[0].condition = Condition::Serving;
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(state_after(tracker, JobTracker::kRemovalSettleTime), State::Finished);
}

class JobTrackerAddTest : public JobTrackerTest {
 protected:
  /// The new host replaces the member that is down.
  JobTracker start_add() const {
    const auto seed = ring::parse_seed(std::string(kNewHost) + ":a:dc1:9");
    return JobTracker({.kind = Kind::Add, .seed = ring::node_of(*seed)}, report_);
  }
  void report_notice(convergence::Notice::Kind kind) {
    report_.notices = {{kind, "dc1/a/9", kNewHost, "the cause"}};
  }

  static constexpr const char* kNewHost = "10.0.0.3:8101";
};

TEST_F(JobTrackerAddTest, EndsWhenTheMemberServesAtTheNewAddress) {
  JobTracker tracker = start_add();
  report_.members[1].condition = Condition::Serving;
  EXPECT_EQ(state_after(tracker), State::Running);
  report_.members[1].address = kNewHost;
  report_.members[1].condition = Condition::Down;
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(text_, "dc1/a/9 is a member, but has not answered yet");
  report_.members[1].condition = Condition::Recovering;
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(state_after(tracker, 10 * JobTracker::kAdmissionTimeMax), State::Running);
  report_.members[1].condition = Condition::Serving;
  EXPECT_EQ(state_after(tracker), State::Finished);
}

TEST_F(JobTrackerAddTest, GivesUpOnANodeThatDoesNotAnswer) {
  JobTracker tracker = start_add();
  report_notice(convergence::Notice::Kind::Proposed);
  EXPECT_EQ(state_after(tracker), State::Running);
  EXPECT_EQ(state_after(tracker, JobTracker::kAdmissionTimeMax), State::Failed);
  EXPECT_THAT(text_, HasSubstr("the cause"));
}

TEST_F(JobTrackerAddTest, DoesNotBlameANodeThatHasHadNoTimeToAnswer) {
  JobTracker tracker = start_add();
  report_notice(convergence::Notice::Kind::Proposed);
  report_.blocked_by = "an obstacle";
  const JobTracker::Step first = tracker.observe(report_, now_);
  EXPECT_THAT(first.text, testing::Not(HasSubstr("the cause")));
  EXPECT_EQ(first.blocked_by, "");
  const JobTracker::Step later = tracker.observe(report_, now_ + JobTracker::kObstacleTimeMin);
  EXPECT_THAT(later.text, HasSubstr("the cause"));
  EXPECT_EQ(later.blocked_by, "an obstacle");
}

TEST_F(JobTrackerAddTest, FailsAtOnceOnAForeignStore) {
  JobTracker tracker = start_add();
  report_notice(convergence::Notice::Kind::ForeignStore);
  EXPECT_EQ(state_after(tracker), State::Failed);
  EXPECT_THAT(text_, HasSubstr("the cause"));
}

}  // namespace
}  // namespace kvferry::cli::job_tracker_test
