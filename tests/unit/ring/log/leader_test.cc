#include "ring/log/leader.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::leader_test {
namespace {

using rig::replicas;
using rig::Rig;
using rig::state_after;
using Texts = std::vector<std::string>;

/// Returns the report of a current follower that has stored the entries up to `stored`.
Progress progress_to(Term term, Sequence stored) {
  return {
      .term = term, .received = stored, .stored = stored, .wants_entries = true, .confirms = true};
}

TEST(LogLeader, AcknowledgesAWriteOnlyOnceAMajorityHasStoredIt) {
  Rig rig;
  rig.campaign(1);
  rig.node(2).is_stalled = rig.node(3).is_stalled = true;
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.node(1).executed, Texts{"INCR"});
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.node(2).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.replies(1), Texts{"INCR"});
}

TEST(LogLeader, HoldsEntriesBackFromASpareFollowerOnlyWhileTheTailCanKeepThem) {
  for (const bool is_large : {false, true}) {
    Rig rig;
    rig.campaign(1);
    rig.node(1).is_stalled = true;
    rig.submit(1, 1, "INCR", {.is_bulk = true});
    // The store's reply, which the entry carries, is as long as the request.
    rig.submit(1, 2, std::string(is_large ? Tuning().tail_bytes_max / 4 : 1, 'x'),
               {.is_bulk = true});
    rig.node(1).is_stalled = false;
    rig.run(2);
    EXPECT_EQ(rig.replica(1).is_holding_back(), !is_large);

    rig.run();
    EXPECT_EQ(rig.last_sent<Progress>(2, 1).stored, 3U);
    EXPECT_EQ(rig.last_sent<Progress>(3, 1).stored, 3U);
  }
}

TEST(LogLeader, CommitsAnEarlierTermsEntryOnlyWithOneOfItsOwn) {
  Rig rig;
  rig.campaign(1);
  rig.submit(1, 1, "INCR");
  rig.drops = rig::is_append;
  rig.campaign(2);
  rig.submit(2, 1, "INCR");
  ASSERT_EQ(rig.last_sent<Progress>(3, 2).stored, 2U);  // All replicas have the write.
  EXPECT_EQ(rig.replies(2), Texts{});

  rig.drops = nullptr;
  rig.run(200);
  EXPECT_EQ(rig.replies(2), Texts{"INCR"});
}

TEST(LogLeader, AnswersAReadOnlyOnceAMajorityHasConfirmedTheTerm) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  rig.submit(1, 1, "GET", {.is_read = true});
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.drops = nullptr;
  rig.run(200);
  EXPECT_EQ(rig.replies(1), Texts{"GET"});
}

TEST(LogLeader, AnswersAReadOnlyOnceTheWritesThatItSawAreCommitted) {
  Rig rig;
  rig.campaign(1);
  rig.node(2).is_stalled = rig.node(3).is_stalled = true;
  rig.submit(1, 1, "INCR");
  rig.submit(1, 2, "GET", {.is_read = true});
  ASSERT_EQ(rig.last_sent<Progress>(2, 1).round, Round{1});
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.node(2).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.replies(1), (Texts{"INCR", "GET"}));
}

TEST(LogLeader, AnswersARetryFromItsTailWithoutExecutingIt) {
  Rig rig;
  rig.campaign(1);
  rig.submit(1, 1, "INCR");
  rig.campaign(2);
  rig.submit(2, 1, "INCR");
  EXPECT_EQ(rig.replies(2), Texts{"INCR"});
  EXPECT_EQ(rig.node(2).executed, Texts{});
}

TEST(LogLeader, RefusesARetryThatIsOlderThanItsTail) {
  Rig rig({state_after(5), state_after(5), state_after(5)});
  rig.campaign(1);
  rig.submit(1, 1, "too old", {.after = {1, 4}});
  EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind, Answer::Kind::TooOld);

  rig.submit(1, 2, "recent", {.after = {1, 5}});
  EXPECT_EQ(rig.node(1).executed, Texts{"recent"});
}

TEST(LogLeader, ReportsAnUnknownOutcomeIfAVoterHasDiscardedTheWrite) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(3);
  rig.node(2).discarded = 2;
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind, Answer::Kind::Unknown);
}

TEST(LogLeader, StepsDownWithoutAMajority) {
  Rig rig;
  rig.campaign(1);
  ASSERT_TRUE(rig.replica(1).is_leader());
  rig.isolate(1);
  rig.run(500);
  EXPECT_FALSE(rig.replica(1).is_leader());
}

TEST(LogLeader, WaitsForAMajorityInEachDatacenterThatTheClientNames) {
  Rig rig(replicas(6), {.remote_members = 3});
  rig.campaign(1);
  rig.node(5).is_stalled = rig.node(6).is_stalled = true;
  rig.submit(1, 1, "everywhere", {.datacenters = rig::kRemoteDatacenter});
  rig.submit(1, 2, "here");
  EXPECT_EQ(rig.replies(1), Texts{"here"});

  rig.node(5).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.replies(1), (Texts{"here", "everywhere"}));
}

TEST(LogLeader, MarksAnEntryThatNeedsOtherDatacenters) {
  Rig rig(replicas(4), {.remote_members = 1});
  rig.campaign(1);
  rig.submit(1, 1, "INCR", {.datacenters = rig::kRemoteDatacenter});
  EXPECT_TRUE(rig.last_sent<Append>(1, 2).entries.at(0).needs_other_datacenters);
}

TEST(LogLeader, DoesNotCountARemoteReplicaThatHasSkippedTheEntry) {
  Rig rig(replicas(4), {.remote_members = 1});
  rig.campaign(1);
  rig.isolate(4);
  rig.submit(1, 1, "INCR", {.datacenters = rig::kRemoteDatacenter});
  Progress copying = progress_to(1, 2);
  copying.skipped = 2;
  rig.deliver(4, 1, copying);
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.deliver(4, 1, progress_to(1, 2));
  EXPECT_EQ(rig.replies(1), Texts{"INCR"});
}

TEST(LogLeader, SendsOtherDatacentersOnlyCommittedEntries) {
  Rig rig(replicas(4), {.remote_members = 1});
  rig.campaign(1);
  rig.node(2).is_stalled = rig.node(3).is_stalled = true;
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.node(4).stored.position, (Position{1, 1}));

  rig.node(2).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.node(4).stored.position, (Position{1, 2}));
}

TEST(LogLeader, CountsOnlyVotersForAMajority) {
  Rig rig(replicas(4), {.remote_members = 1});
  rig.campaign(1);
  rig.drops = [](const rig::Envelope& envelope) { return envelope.to == 2 || envelope.to == 3; };
  rig.submit(1, 1, "GET", {.is_read = true});
  rig.run(150);
  ASSERT_EQ(rig.last_sent<Progress>(4, 1).round, Round{1});
  EXPECT_EQ(rig.replies(1), Texts{});
}

TEST(LogLeader, CountsNoConfirmationOfAnEarlierTerm) {
  Rig rig;
  rig.campaign(1);
  rig.campaign(1);
  rig.isolate(1);
  rig.submit(1, 1, "INCR");
  rig.deliver(2, 1, progress_to(1, 3));
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.deliver(2, 1, progress_to(2, 3));
  EXPECT_EQ(rig.replies(1), Texts{"INCR"});
}

TEST(LogLeader, CountsNoConfirmationOfAnEntryThatItHasNotMade) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  rig.deliver(2, 1, progress_to(1, 2));
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.replies(1), Texts{});
}

TEST(LogLeader, ConfirmsItsTermAgainForEachLaterRead) {
  Rig rig;
  rig.campaign(1);
  rig.submit(1, 1, "first", {.is_read = true});
  rig.isolate(1);
  rig.submit(1, 2, "second", {.is_read = true});
  EXPECT_EQ(rig.replies(1), Texts{"first"});
}

TEST(LogLeader, TakesTheCoordinatorsWordForTheTermOnlyIfBothAreAMajority) {
  for (const std::size_t voters : {3U, 5U}) {
    Rig rig(replicas(voters));
    rig.campaign(1);
    rig.isolate(1);
    rig.submit(1, 1, "GET", {.is_read = true, .confirms_term = true});
    EXPECT_EQ(rig.replies(1), voters == 3 ? Texts{"GET"} : Texts{});
  }
}

TEST(LogLeader, TreatsAWriteThatItsStoreRefusesAsARead) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  rig.node(1).is_full = true;
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.drops = nullptr;
  rig.run(200);
  EXPECT_EQ(rig.replies(1), Texts{"OOM"});
}

TEST(LogLeader, WaitsForTheMemberFromWhichTheClientReads) {
  Rig rig;
  rig.campaign(1);
  rig.node(3).is_stalled = true;
  rig.submit(1, 1, "INCR", {.home = 3});
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.node(3).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.replies(1), Texts{"INCR"});
}

TEST(LogLeader, DoesNotExecuteARetryWhoseFirstAttemptIsStillRunning) {
  Rig rig;
  rig.campaign(1);
  rig.node(1).is_stalled = true;
  rig.submit(1, 1, "INCR");
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind, Answer::Kind::Refused);
  rig.node(1).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind, Answer::Kind::Done);
  EXPECT_EQ(rig.node(1).executed, Texts{"INCR"});
}

TEST(LogLeader, ExecutesNothingWhileAMajorityIsCopying) {
  Rig rig({state_after(5), state_after(2), state_after(2)});
  rig.campaign(1);
  rig.submit(1, 1, "INCR", {.after = {1, 5}});
  EXPECT_EQ(rig.node(1).executed, Texts{});

  rig.node(2).finish_copy();
  rig.run();
  EXPECT_EQ(rig.replies(1), Texts{"INCR"});
}

TEST(LogLeader, AddsNoWriteToItsFirstEntryBeforeAMajorityHasJoined) {
  Rig rig;
  rig.isolate(1);
  rig.campaign(1);
  // The store is still saving an incarnation when the election ends and the write arrives.
  rig.node(1).is_stalled = true;
  rig.deliver(3, 1, TermRequest{.incarnations = {0, 0, 7}});
  rig.deliver(2, 1,
              Vote{.term = 1, .is_granted = true, .is_witness = true, .incarnations = {0, 0, 7}});
  rig.submit(1, 1, "INCR");
  rig.node(1).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.node(1).stored.position, (Position{1, 1}));
}

TEST(LogLeader, RunsATransactionApartFromTheWritesThatItMayWatch) {
  for (const bool watches : {false, true}) {
    Rig rig;
    rig.campaign(1);
    rig.node(1).is_stalled = true;
    rig.submit(1, 1, "keeps the store busy");
    rig.submit(1, 2, "SET", {.after = {1, 1}});
    rig.submit(1, 3, "EXEC", {.after = {1, 1}, .has_watched_keys = watches});
    rig.node(1).is_stalled = false;
    rig.run();
    EXPECT_EQ(rig.node(1).most_jobs, watches ? 1U : 2U);
  }
}

TEST(LogLeader, TellsACopyingReplicaOfTheEntryThatItsStoreIsExecuting) {
  Rig rig;
  rig.campaign(1);
  rig.node(1).is_stalled = true;
  rig.submit(1, 1, "INCR");
  rig.deliver(3, 1, PositionRequest{.term = 1});
  EXPECT_EQ(rig.last_sent<PositionReply>(1, 3).assigned, 2U);
}

TEST(LogLeader, GivesNoPositionForACopyThatBeganInAnEarlierTerm) {
  Rig rig;
  rig.campaign(1);
  rig.campaign(1);
  rig.deliver(3, 1, PositionRequest{.term = 1});
  EXPECT_TRUE(rig.sent<PositionReply>(1, 3).empty());
}

TEST(LogLeader, KeepsUncommittedEntriesInAFullTail) {
  rig::Options options;
  options.tuning.tail_bytes_max = 1;
  Rig rig(replicas(3), options);
  rig.campaign(1);
  rig.drops = rig::is_append;
  rig.submit(1, 1, "INCR", {.after = {1, 1}});
  rig.drops = nullptr;
  rig.run(300);
  EXPECT_EQ(rig.replies(1), Texts{"INCR"});
}

TEST(LogLeader, KeepsRepliesLongerWhileAMemberIsBusy) {
  for (const bool is_busy : {false, true}) {
    rig::Options options;
    options.tuning.submission_timeout = base::Millis(100);
    Rig rig(replicas(3), options);
    rig.campaign(1);
    rig.submit(1, 1, "INCR");
    for (int waits = 0; waits < 6; ++waits) {
      if (is_busy) {
        rig.node(1).busy.on_busy(2, {}, rig.now());
      }
      rig.run(50);
    }
    rig.submit(1, 1, "INCR");
    EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind,
              is_busy ? Answer::Kind::Done : Answer::Kind::TooOld);
  }
}

TEST(LogLeader, RefusesASubmissionForAnotherTerm) {
  Rig rig;
  rig.campaign(1);
  rig.deliver(rig::kCoordinator, 1,
              Submission{.id = {rig::kCoordinator, 1}, .term = 2, .requests = "INCR"});
  EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind, Answer::Kind::Refused);
  EXPECT_EQ(rig.node(1).executed, Texts{});
}

TEST(LogLeader, RefusesNewRequestsOnceItsRangeHasChanged) {
  Rig rig;
  rig.campaign(1);
  rig.replica(1).set_closed(true);
  rig.submit(1, 1, "INCR");
  EXPECT_EQ(rig.last_sent<Answer>(1, rig::kCoordinator).kind, Answer::Kind::Refused);
  EXPECT_EQ(rig.node(1).executed, Texts{});
}

TEST(LogLeader, StepsDownWhenItLearnsOfALaterTerm) {
  Rig rig;
  rig.campaign(1);
  rig.deliver(2, 1, Progress{.term = 2});
  EXPECT_FALSE(rig.replica(1).is_leader());
}

TEST(LogLeader, StepsDownWhenItStartsToCopy) {
  Rig rig;
  rig.campaign(1);
  rig.replica(1).start_copying();
  EXPECT_FALSE(rig.replica(1).is_leader());
  EXPECT_FALSE(rig.replica(1).is_marked_copying()) << "the store has yet to record it";

  rig.run();
  EXPECT_TRUE(rig.replica(1).is_marked_copying());
}

TEST(LogLeader, RefusesOnlyTheSubmissionsThatHaveNotBegunWhenItStepsDown) {
  Rig rig;
  rig.campaign(1);
  rig.node(1).is_stalled = true;
  rig.submit(1, 1, "begun");
  rig.submit(1, 2, "queued");
  rig.replica(1).drop_roles();
  rig.run();
  const std::vector<Answer> answers = rig.sent<Answer>(1, rig::kCoordinator);
  ASSERT_EQ(answers.size(), 1U);
  EXPECT_EQ(answers[0].number, 2U);
  EXPECT_EQ(answers[0].kind, Answer::Kind::Refused);
}

}  // namespace
}  // namespace kvferry::convergence::log::leader_test
