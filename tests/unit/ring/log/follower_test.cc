#include "ring/log/follower.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::follower_test {
namespace {

using rig::replicas;
using rig::Rig;
using rig::state_after;

/// Node 3 is behind the tail of any leader, so it has to copy.
std::vector<HardState> third_is_behind() {
  return {state_after(5), state_after(5), state_after(2)};
}

/// Returns a heartbeat of term 2. The leader's entries before `first` are of term 1.
Heartbeat heartbeat_from(Sequence first, Sequence last) {
  Heartbeat heartbeat{.term = 2, .lineage = state_after(1).lineage, .oldest = 5, .last = {2, last}};
  heartbeat.lineage.extend({2, first});
  return heartbeat;
}

/// Lets the test play node 1, which leads term 2, to one isolated follower.
void lead(Rig& rig, NodeId follower, const Heartbeat& heartbeat = heartbeat_from(6, 6)) {
  rig.isolate(follower);
  rig.deliver(1, follower, heartbeat);
}

/// Sends the follower an entry that its own node has submitted.
void append(Rig& rig, NodeId follower, Entry entry) {
  entry.submission = {follower, entry.position.sequence};
  rig.deliver(1, follower, Append{.term = 2, .entries = {std::move(entry)}});
}

/// Returns the entries that the follower has acknowledged to its own node.
std::vector<Sequence> acknowledged(const Rig& rig, NodeId follower) {
  std::vector<Sequence> sequences;
  for (const Answer& answer : rig.sent<Answer>(follower, follower)) {
    sequences.emplace_back(answer.number);
  }
  return sequences;
}

/// Ends the copy of node 3, and returns the reply to its question for the leader's position.
PositionReply finish_copy(Rig& rig) {
  rig.node(3).finish_copy();
  rig.run();
  return {.term = 2, .id = rig.last_sent<PositionRequest>(3, 1).id, .assigned = 6};
}

TEST(LogFollower, ConfirmsAnEntryOnlyOnceItIsStored) {
  Rig rig;
  rig.campaign(1);
  rig.node(2).is_stalled = true;
  rig.submit(1, 1, "INCR");
  rig.run(100);
  EXPECT_EQ(rig.last_sent<Progress>(2, 1).received, 2U);
  EXPECT_EQ(rig.last_sent<Progress>(2, 1).stored, 1U);

  rig.node(2).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.last_sent<Progress>(2, 1).stored, 2U);
}

TEST(LogFollower, IsUpToDateUntilItLacksAnEntryForAWholeHeartbeatInterval) {
  Rig rig;
  rig.campaign(1);
  rig.run(200);
  rig.node(2).is_stalled = true;
  rig.submit(1, 1, "INCR");
  for (int waits = 0; waits < 20 && rig.last_sent<Heartbeat>(1, 2).last.sequence < 2; ++waits) {
    rig.run(10);
  }
  ASSERT_EQ(rig.last_sent<Heartbeat>(1, 2).sent, 2U) << "a copy travels behind the entry";
  rig.run(20);
  EXPECT_TRUE(rig.replica(2).is_up_to_date());
  rig.run(100);
  EXPECT_FALSE(rig.replica(2).is_up_to_date());
}

TEST(LogFollower, IsUpToDateButNotPromptWhileItsSlowDiskKeepsUp) {
  Rig rig;
  rig.campaign(1);
  std::uint64_t number = 0;
  const auto write_for = [&](base::Millis time) {
    for (const base::SteadyTime end = rig.now() + time; rig.now() < end;) {
      rig.submit(1, ++number, "INCR", {.after = rig.replica(1).hard_state().position});
    }
  };
  for (int save = 0; save < 5; ++save) {
    rig.node(2).is_stalled = true;
    write_for(base::Millis(300));
    if (save > 1) {
      EXPECT_FALSE(rig.replica(2).is_prompt());
      EXPECT_TRUE(rig.replica(2).is_up_to_date());
    }
    rig.node(2).is_stalled = false;
    rig.run(1);
  }
  rig.node(2).is_stalled = true;
  write_for(base::Millis(1'000));
  EXPECT_FALSE(rig.replica(2).is_up_to_date()) << "the disk has stopped";
}

TEST(LogFollower, AppliesNoEntryAfterAGap) {
  Rig rig;
  rig.campaign(1);
  rig.drops = rig::is_append;
  rig.submit(1, 1, "lost");
  rig.drops = nullptr;
  rig.submit(1, 2, "delivered");
  EXPECT_EQ(rig.node(2).stored.position, (Position{1, 1}));

  rig.run(100);  // The next heartbeat reveals the gap.
  EXPECT_EQ(rig.node(2).stored.position, (Position{1, 3}));
}

TEST(LogFollower, RejectsTheEntriesOfADeposedLeader) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  rig.campaign(2);
  rig.deliver(1, 3, Append{.term = 1, .entries = {{.position = {1, 3}}}});
  EXPECT_EQ(rig.node(3).stored.position, (Position{2, 2}));
  EXPECT_EQ(rig.last_sent<Progress>(3, 1).term, 2U);
  EXPECT_FALSE(rig.last_sent<Progress>(3, 1).confirms);
}

TEST(LogFollower, RollsBackAnEntryThatTheNewLeaderLacks) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  rig.submit(1, 1, "uncommitted");
  ASSERT_EQ(rig.node(1).stored.position, (Position{1, 2}));
  rig.campaign(2);
  rig.drops = nullptr;
  rig.run(200);
  EXPECT_EQ(rig.node(1).stored.position, (Position{1, 1}));
  EXPECT_TRUE(rig.node(1).is_copying);
  EXPECT_TRUE(rig.replies(1).empty());
}

TEST(LogFollower, CountsARollbackAsACopyOnlyIfItsStoreMustCompareAllKeys) {
  for (const bool can_refetch : {true, false}) {
    Rig rig;
    rig.campaign(1);
    rig.isolate(1);
    rig.node(1).can_refetch = can_refetch;
    rig.submit(1, 1, "uncommitted");
    rig.submit(1, 2, "uncommitted");
    rig.campaign(2);
    rig.submit(2, 3, "committed");
    rig.drops = nullptr;
    rig.run(200);
    rig.node(1).finish_copy();
    rig.run(200);
    EXPECT_EQ(rig.node(1).undone_entries, 2U);
    EXPECT_EQ(rig.node(1).stored.position, (Position{2, 3}));
    EXPECT_EQ(rig.node(1).counters.log_refetches, can_refetch ? 1U : 0U);
    EXPECT_EQ(rig.node(1).counters.log_copies, can_refetch ? 0U : 1U);
  }
}

TEST(LogFollower, ReplaysTheLeadersEntriesBeforeItComparesIfItsOwnTailIsGone) {
  Rig rig({state_after(5), state_after(5), state_after(7)});
  lead(rig, 3);
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Copying);
  EXPECT_FALSE(rig.node(3).is_copying);

  append(rig, 3, {.position = {2, 6}});
  EXPECT_TRUE(rig.node(3).is_copying);
  EXPECT_EQ(rig.node(3).undone_entries, 0U);
}

TEST(LogFollower, StoresThatItIsCopyingBeforeItCopies) {
  Rig rig(third_is_behind());
  rig.isolate(3);
  rig.campaign(1);
  rig.deliver(1, 3, Progress{.term = 2});  // The store takes the new term before it stalls.
  rig.node(3).is_stalled = true;
  rig.deliver(1, 3, rig.last_sent<Heartbeat>(1, 3));
  ASSERT_EQ(rig.replica(3).hard_state().data_state, DataState::Copying);
  EXPECT_FALSE(rig.node(3).is_copying);

  rig.node(3).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Copying);
  EXPECT_TRUE(rig.node(3).is_copying);
}

TEST(LogFollower, ConfirmsNothingWhileItCopies) {
  Rig rig(third_is_behind());
  rig.campaign(1);
  rig.isolate(2);
  rig.submit(1, 1, "INCR", {.after = {1, 5}});
  ASSERT_EQ(rig.last_sent<Progress>(3, 1).stored, 7U);
  EXPECT_TRUE(rig.replies(1).empty());

  rig.node(3).finish_copy();
  rig.run();
  EXPECT_EQ(rig.replies(1).size(), 1U);
}

TEST(LogFollower, IsCurrentOnlyWithAllEntriesThatExistedAtTheEndOfItsCopy) {
  Rig rig(third_is_behind());
  rig.campaign(1);
  rig.drops = rig::is_append;
  rig.submit(1, 1, "INCR", {.after = {1, 5}});
  rig.node(3).finish_copy();
  rig.run();
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Copying);

  rig.drops = nullptr;
  rig.run(200);
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Current);
  EXPECT_EQ(rig.node(3).stored.position, (Position{2, 7}));
}

TEST(LogFollower, AppliesNoEntryOutsideTheLeadersLineage) {
  Rig rig(replicas(3, 5));
  lead(rig, 3);
  append(rig, 3, {.position = {1, 6}});
  EXPECT_EQ(rig.node(3).stored.position, (Position{1, 5}));

  append(rig, 3, {.position = {2, 6}});
  EXPECT_EQ(rig.node(3).stored.position, (Position{2, 6}));
}

TEST(LogFollower, JoinsOnlyALogThatEndsInTheLeadersTerm) {
  Rig rig(replicas(3, 5));
  lead(rig, 3, {.term = 2, .lineage = state_after(3).lineage, .last = {1, 3}});
  EXPECT_FALSE(rig.last_sent<Progress>(3, 1).confirms);

  lead(rig, 3);
  EXPECT_TRUE(rig.last_sent<Progress>(3, 1).confirms);
}

TEST(LogFollower, ReportsNoPositionThatTheLeaderMayLack) {
  Rig rig(replicas(3, 5));
  lead(rig, 3, {.term = 2, .lineage = state_after(3).lineage, .last = {1, 3}});
  EXPECT_EQ(rig.replica(3).leader_status().position, (Position{2, 0}));
}

TEST(LogFollower, IgnoresAHeartbeatThatWasOvertaken) {
  Rig rig(third_is_behind());
  rig.node(3).is_stalled = true;
  rig.deliver(1, 3, Progress{.term = 2});  // The replica cannot join until the store has the term.
  lead(rig, 3, heartbeat_from(6, 9));
  lead(rig, 3, heartbeat_from(6, 7));
  rig.node(3).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.last_sent<Progress>(3, 1).skipped, 9U);
}

TEST(LogFollower, KeepsItsOldPositionWhileItCopies) {
  Rig rig(third_is_behind());
  lead(rig, 3, heartbeat_from(3, 6));
  append(rig, 3, {.position = {2, 7}});
  ASSERT_EQ(rig.last_sent<Progress>(3, 1).stored, 7U);
  EXPECT_EQ(rig.node(3).stored.position, (Position{1, 2}));
}

TEST(LogFollower, EndsACopyOnlyWithTheReplyToItsOwnQuestion) {
  Rig rig(third_is_behind());
  lead(rig, 3);
  const PositionReply reply = finish_copy(rig);
  rig.deliver(1, 3, PositionReply{.term = 2, .id = reply.id + 1, .assigned = 6});
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Copying);

  rig.deliver(1, 3, reply);
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Current);
}

TEST(LogFollower, ConfirmsAfterACopyOnlyOnceItsNewPositionIsStored) {
  Rig rig(third_is_behind());
  lead(rig, 3);
  const PositionReply reply = finish_copy(rig);
  rig.node(3).is_stalled = true;
  rig.deliver(1, 3, reply);
  EXPECT_FALSE(rig.last_sent<Progress>(3, 1).confirms);

  rig.node(3).is_stalled = false;
  rig.run();
  EXPECT_TRUE(rig.last_sent<Progress>(3, 1).confirms);
}

TEST(LogFollower, ReportsThatItsCopyMayHaveDiscardedTheSkippedEntries) {
  Rig rig(third_is_behind());
  lead(rig, 3);
  rig.node(3).finish_copy(/*unordered_time=*/99);
  lead(rig, 3);
  EXPECT_EQ(rig.last_sent<Progress>(3, 1).discarded, 6U);
}

TEST(LogFollower, IsNotCurrentWhileAFetchedKeyContainsALaterEntry) {
  Rig rig(replicas(3, 5));
  lead(rig, 3);
  rig.node(3).next_outcome = StoreOperation::Outcome::Ahead;
  rig.node(3).ahead_time = 70;
  append(rig, 3, {.position = {2, 6}, .time = 60});
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Copying);

  append(rig, 3, {.position = {2, 7}, .time = 70});
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Current);
}

TEST(LogFollower, ConfirmsNothingWhileItRepairsKeysThatAnEntryHasMissed) {
  Rig rig(replicas(3, 5));
  lead(rig, 3);
  rig.node(3).next_outcome = StoreOperation::Outcome::Damaged;
  rig.node(3).ahead_time = 70;
  append(rig, 3, {.position = {2, 6}, .time = 60});
  ASSERT_EQ(rig.last_sent<Progress>(3, 1).stored, 6U);
  EXPECT_FALSE(rig.last_sent<Progress>(3, 1).confirms);
}

TEST(LogFollower, CopiesOnceItsDataHasDiverged) {
  Rig rig(replicas(3, 5));
  lead(rig, 3);
  rig.node(3).next_outcome = StoreOperation::Outcome::Diverged;
  append(rig, 3, {.position = {2, 6}});
  EXPECT_EQ(rig.node(3).stored.data_state, DataState::Copying);

  lead(rig, 3);
  EXPECT_TRUE(rig.node(3).is_copying);
}

TEST(LogFollower, NamesTheCauseOfACopyThatItsStoredStateNeeds) {
  for (const auto& [state, cause] : {std::pair(state_after(2), CopyCause::Behind),
                                     {state_after(7), CopyCause::Rollback},
                                     {state_after(0, DataState::Copying), CopyCause::NewLog},
                                     {state_after(5, DataState::Copying), CopyCause::Restart},
                                     {state_after(0, DataState::Emptied), CopyCause::DataLost}}) {
    Rig rig({state_after(5), state_after(5), state});
    lead(rig, 3);
    EXPECT_EQ(rig.node(3).copy_causes, std::vector{cause});
  }
}

TEST(LogFollower, NamesOnlyTheFirstCauseOfACopyThatAnEntryHasStarted) {
  for (const auto& [outcome, cause] :
       {std::pair(StoreOperation::Outcome::Ahead, CopyCause::KeysAhead),
        {StoreOperation::Outcome::Damaged, CopyCause::KeysMissed},
        {StoreOperation::Outcome::Diverged, CopyCause::StoreRefused}}) {
    Rig rig(replicas(3, 5));
    lead(rig, 3);
    EXPECT_EQ(rig.replica(3).copy_cause(), std::nullopt);
    rig.node(3).next_outcome = outcome;
    rig.node(3).ahead_time = 70;
    append(rig, 3, {.position = {2, 6}, .time = 60});
    lead(rig, 3);
    EXPECT_EQ(rig.node(3).copy_causes, std::vector{cause});
    EXPECT_EQ(rig.replica(3).copy_cause(), cause);
  }
}

TEST(LogFollower, FollowsOnlyAVoter) {
  Rig rig(replicas(4, 5), {.remote_members = 1});
  rig.deliver(4, 3, heartbeat_from(6, 6));
  EXPECT_EQ(rig.replica(3).leader_status().leader, 0U);
}

TEST(LogFollower, ConfirmsTheTermForItsOwnReadsOnlyAsACurrentVoter) {
  Rig rig({state_after(5), state_after(5), state_after(2), state_after(5)}, {.remote_members = 1});
  rig.campaign(1);
  EXPECT_EQ(rig.replica(2).confirmed_term(), 2U);
  EXPECT_EQ(rig.replica(3).confirmed_term(), 0U) << "it is copying";
  EXPECT_EQ(rig.replica(4).confirmed_term(), 0U) << "it does not vote";
}

TEST(LogShortcut, AcknowledgesNoEntryOfAnEarlierTerm) {
  Rig rig(replicas(3, 5));
  lead(rig, 3, heartbeat_from(7, 7));
  append(rig, 3, {.position = {1, 6}});
  append(rig, 3, {.position = {2, 7}});
  EXPECT_EQ(acknowledged(rig, 3), std::vector<Sequence>{7});
}

TEST(LogShortcut, AcknowledgesNoEntryThatNeedsOtherDatacenters) {
  Rig rig(replicas(3, 5));
  lead(rig, 3);
  append(rig, 3, {.position = {2, 6}, .needs_other_datacenters = true});
  append(rig, 3, {.position = {2, 7}});
  EXPECT_EQ(acknowledged(rig, 3), std::vector<Sequence>{7});
}

TEST(LogShortcut, AcknowledgesNoEntryThatItsStoreHasDiscarded) {
  Rig rig(replicas(3, 5));
  lead(rig, 3);
  rig.node(3).discarded = 6;
  append(rig, 3, {.position = {2, 6}});
  append(rig, 3, {.position = {2, 7}});
  EXPECT_EQ(acknowledged(rig, 3), std::vector<Sequence>{7});
}

TEST(LogShortcut, AcknowledgesNoEntryOfAnotherCoordinator) {
  Rig rig;
  rig.campaign(1);
  rig.submit(1, 1, "INCR");
  ASSERT_EQ(rig.node(3).stored.position, (Position{1, 2}));
  EXPECT_TRUE(acknowledged(rig, 3).empty());
}

TEST(LogShortcut, IsClosedIfTwoVotersAreNoMajority) {
  Rig rig(replicas(5, 5));
  lead(rig, 3);
  append(rig, 3, {.position = {2, 6}});
  ASSERT_EQ(rig.node(3).stored.position, (Position{2, 6}));
  EXPECT_TRUE(acknowledged(rig, 3).empty());
}

TEST(LogShortcut, IsClosedToAReplicaThatDoesNotVote) {
  Rig rig(replicas(4, 5), {.remote_members = 1});
  lead(rig, 4);
  append(rig, 4, {.position = {2, 6}});
  ASSERT_EQ(rig.node(4).stored.position, (Position{2, 6}));
  EXPECT_TRUE(acknowledged(rig, 4).empty());
}

TEST(LogShortcut, IsClosedToAReplicaThatIsCopying) {
  Rig rig(third_is_behind());
  lead(rig, 3);
  append(rig, 3, {.position = {2, 7}});
  ASSERT_EQ(rig.last_sent<Progress>(3, 1).stored, 7U);
  EXPECT_TRUE(acknowledged(rig, 3).empty());
}

}  // namespace
}  // namespace kvferry::convergence::log::follower_test
