#include "ring/log/commit_guard.h"

#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::commit_guard_test {
namespace {

using rig::Envelope;
using rig::Rig;

constexpr TermName kFirstTerm{.term = 1};
constexpr std::uint64_t kId = 7;
constexpr std::uint64_t kOtherId = 8;
/// A heartbeat and the save of an idle replica take less than this many milliseconds.
constexpr int kIdleMs = 700;

/// Returns a replica that has `entries` entries of term 1, and knows `committed` to be committed.
HardState guarded(Sequence entries, Sequence committed, std::uint64_t id = kId) {
  HardState state = rig::state_after(entries);
  Provenance& provenance = state.provenance.emplace();
  provenance.history.begin(kFirstTerm, id);
  provenance.committed = {kFirstTerm, id, committed};
  return state;
}

std::vector<HardState> equals(std::size_t count) {
  std::vector<HardState> states(count, guarded(2, 2));
  return states;
}

Provenance known_to(Rig& rig, NodeId id) {
  return rig.replica(id).hard_state().provenance.value_or(Provenance());
}

Span stored_commit(Rig& rig, NodeId id) {
  return rig.node(id).stored.provenance.value_or(Provenance()).committed;
}

/// Submits entry 4 to the leader 1.
void write(Rig& rig) {
  rig.submit(1, 1, "SET", {.after = {2, 3}});
}

void send_entries_only_to(Rig& rig, NodeId id) {
  rig.drops = [id](const Envelope& envelope) {
    return rig::is_append(envelope) && envelope.to != id;
  };
}

/// The replicas 1 and 2 have lost entries that 3 knows to be committed, and elect 1.
class StaleMajority : public ::testing::Test {
 protected:
  StaleMajority() {
    rig_.campaign(1);
    rig_.run(200);
    rig_.isolate(3);
  }

  Rig rig_{{guarded(2, 2), guarded(2, 2), guarded(5, 5)}};
};

TEST_F(StaleMajority, TheIntactReplicaKeepsItsEntriesAndNamesTheLeader) {
  EXPECT_EQ(rig_.replica(3).rival(), 1U);
  EXPECT_FALSE(rig_.node(3).is_copying);
  EXPECT_EQ(rig_.node(3).stored.position, (Position{1, 5}));
}

TEST_F(StaleMajority, TheIntactReplicaIgnoresTheEntriesOfItsRival) {
  rig_.deliver(1, 3, Append{.term = 9});
  EXPECT_LT(rig_.replica(3).hard_state().term, 9U);
}

TEST_F(StaleMajority, OnlyAPresentLeaderWithoutAForkEndsTheDispute) {
  rig_.deliver(2, 3, Heartbeat{.term = 1});
  EXPECT_EQ(rig_.replica(3).rival(), 1U);
  rig_.deliver(2, 3, Heartbeat{.term = 9});
  EXPECT_EQ(rig_.replica(3).rival(), 0U);
}

TEST(CommitGuard, GivesNoVoteToAHistoryThatLacksACommittedEntry) {
  Rig rig({guarded(5, 0, kOtherId), guarded(2, 2), guarded(2, 2)});
  rig.campaign(1);
  EXPECT_FALSE(rig.replica(1).is_leader());
}

TEST(CommitGuard, EachLeaderGivesItsTermAnIdOfItsOwn) {
  Rig one(equals(3));
  Rig other(equals(3));
  one.campaign(1);
  other.campaign(2);
  EXPECT_TRUE(known_to(one, 1).history.differs_in({.term = 2}, known_to(other, 2).history));
}

TEST(CommitGuard, ALeaderRecordsOnlyACommitOfItsOwnTerm) {
  Rig rig(equals(3));
  rig.drops = rig::is_append;
  rig.campaign(1);
  EXPECT_EQ(known_to(rig, 1).committed.name, kFirstTerm);
  rig.drops = {};
  rig.run(kIdleMs);
  EXPECT_EQ(known_to(rig, 1).committed.last, 3U);
}

TEST(CommitGuard, AFollowerThatFormsAMajorityStoresTheCommitWithTheEntry) {
  Rig rig(equals(3));
  rig.campaign(1);
  write(rig);
  EXPECT_EQ(stored_commit(rig, 2).last, 4U);
}

TEST(CommitGuard, AFollowerOfFiveRecordsNoEntryBeforeAMajorityHasIt) {
  Rig rig(equals(5));
  send_entries_only_to(rig, 2);
  rig.campaign(1);
  rig.run(300);
  ASSERT_EQ(rig.node(2).stored.position, (Position{2, 3}));
  EXPECT_EQ(known_to(rig, 2).committed, (Span{kFirstTerm, kId, 2}));
}

TEST(CommitGuard, AFollowerOfFiveRecordsTheCommittedEntriesThatItHas) {
  Rig rig(equals(5));
  rig.campaign(1);
  rig.run(200);
  rig.drops = [](const Envelope& envelope) { return rig::is_append(envelope) && envelope.to == 5; };
  write(rig);
  rig.run(kIdleMs);
  EXPECT_EQ(stored_commit(rig, 2).last, 4U);
  EXPECT_EQ(stored_commit(rig, 5).last, 3U);
}

TEST(CommitGuard, ALeaderSavesItsLastCommitWhenItIsIdleOrStops) {
  for (const bool stops : {false, true}) {
    Rig rig(equals(3));
    rig.campaign(1);
    write(rig);
    EXPECT_EQ(stored_commit(rig, 1).last, 3U);  // No request waits for a further write.
    rig.replica(1).set_stopping(stops);
    rig.run(stops ? 5 : kIdleMs);
    EXPECT_EQ(stored_commit(rig, 1).last, 4U) << stops;
  }
}

TEST(CommitGuard, AHistoryKeepsItsTermsUntilEveryMemberHasPassedThem) {
  Rig rig(equals(3));
  rig.isolate(3);
  for (const NodeId leader : {2U, 1U, 2U, 1U}) {
    rig.campaign(leader);
  }
  const Span forked{kFirstTerm, kOtherId, 1};
  EXPECT_TRUE(known_to(rig, 1).history.refutes(forked, {}));
  rig.drops = {};
  rig.replica(1).set_keeps_history(true);
  rig.run(kIdleMs);
  EXPECT_TRUE(known_to(rig, 1).history.refutes(forked, {}));
  rig.replica(1).set_keeps_history(false);
  rig.run();
  EXPECT_FALSE(known_to(rig, 1).history.refutes(forked, {}));
}

TEST(CommitGuard, AFollowerOfALeaderWithoutAHistoryProvesNothing) {
  Rig rig({rig::state_after(2), guarded(2, 2), guarded(2, 2)});
  rig.campaign(1);
  EXPECT_FALSE(known_to(rig, 2).history.is_known());
}

TEST(CommitGuard, AReplicaEndsATermWhoseNumberItKnowsAndCopiesInTheNext) {
  HardState forked = guarded(2, 2);
  forked.term = 2;
  forked.advance({.position = {2, 3}});
  Provenance provenance = forked.provenance.value_or(Provenance());
  provenance.history.cut({}, {1, 2});
  provenance.history.begin({.term = 2}, kOtherId);
  forked.provenance = provenance;
  Rig rig({guarded(2, 2), guarded(2, 2), forked});
  rig.isolate(3);
  rig.campaign(1);
  rig.drops = {};
  rig.run(3'000);
  EXPECT_GT(rig.replica(3).hard_state().term, 2U);
  EXPECT_TRUE(rig.node(3).is_copying);
}

}  // namespace
}  // namespace kvferry::convergence::log::commit_guard_test
