#include "ring/log/leader.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::leader_test {
namespace {

using rig::Rig;
using rig::state_after;
using Texts = std::vector<std::string>;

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

}  // namespace
}  // namespace kvferry::convergence::log::leader_test
