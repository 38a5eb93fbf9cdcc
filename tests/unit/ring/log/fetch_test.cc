// Followers that must fetch keys, as for an opaque effect or a renewal just before an expiry.
#include <memory>

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::fetch_test {
namespace {

using rig::Rig;
using Texts = std::vector<std::string>;

/// Node 1 leads, and neither follower has stored its write "a" for 200 ms.
void stall_both_followers(Rig& rig) {
  rig.campaign(1);
  rig.node(2).is_stalled = rig.node(3).is_stalled = true;
  rig.submit(1, 1, "a");
  rig.run(200);
}

TEST(LogFetch, ASlowCommitAloneDoesNotPauseTheLeader) {
  Rig rig;
  stall_both_followers(rig);
  rig.submit(1, 2, "b");
  EXPECT_EQ(rig.node(1).executed, (Texts{"a", "b"}));
}

TEST(LogFetch, TheLeaderPausesUntilAFetchingFollowerHasCaughtUp) {
  Rig rig;
  stall_both_followers(rig);
  rig.replica(1).on_fetch(2, {});
  rig.submit(1, 2, "b");
  EXPECT_EQ(rig.node(1).executed, Texts{"a"});
  rig.node(2).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.replies(1), (Texts{"a", "b"}));
}

TEST(LogFetch, TheLeaderDoesNotPauseForAFetchWhileItsOpenEntriesAreRecent) {
  Rig rig;
  rig.campaign(1);
  rig.node(2).is_stalled = rig.node(3).is_stalled = true;
  rig.submit(1, 1, "a");
  ASSERT_TRUE(rig.replica(1).on_fetch(2, {}));
  rig.submit(1, 2, "b");
  EXPECT_EQ(rig.node(1).executed, (Texts{"a", "b"}));
}

TEST(LogFetch, TheLeaderDoesNotPauseForAFollowerThatItDoesNotNeed) {
  Rig rig;
  rig.campaign(1);
  rig.node(3).is_stalled = true;
  rig.submit(1, 1, "a");
  rig.run(200);
  rig.replica(1).on_fetch(3, {});
  rig.submit(1, 2, "b");
  EXPECT_EQ(rig.replies(1), (Texts{"a", "b"}));
}

/// Node 1 leads, and node 3 lacks the committed write "a", for which it fetches a key.
class LogFetchDuringStall : public ::testing::Test {
 protected:
  LogFetchDuringStall() {
    rig_.campaign(1);
    rig_.drops = [](const rig::Envelope& one) { return one.to == 3 && rig::is_append(one); };
    rig_.submit(1, 1, "a");
    rig_.run(1'000);
    rig_.replica(1).on_fetch(3, fetch_);
  }
  void stall_leader() {
    rig_.node(1).is_stalled = true;
    rig_.submit(1, 2, "b");
    rig_.run(700);
  }

  Rig rig_;
  std::shared_ptr<base::SteadyTime> fetch_ = std::make_shared<base::SteadyTime>(rig_.now());
};

TEST_F(LogFetchDuringStall, TheFollowerThatHasAllEntriesTakesOver) {
  stall_leader();
  EXPECT_TRUE(rig_.replica(2).is_leader());
}

TEST_F(LogFetchDuringStall, TheFollowerThatLacksACommittedEntryGetsNoOffer) {
  rig_.node(2).is_stalled = true;
  stall_leader();
  rig_.run(1'000);
  EXPECT_GT(rig_.sent<LeaderTransfer>(1, 2).size(), 1U);
  EXPECT_TRUE(rig_.sent<LeaderTransfer>(1, 3).empty());
}

TEST_F(LogFetchDuringStall, AFollowerThatStillLagsAfterItsFetchCannotReplaceTheLeader) {
  fetch_.reset();
  stall_leader();
  EXPECT_TRUE(rig_.replica(1).is_indispensable());
}

TEST_F(LogFetchDuringStall, NorCanOneThatHasFallenSilent) {
  rig_.isolate(3);
  stall_leader();
  EXPECT_TRUE(rig_.replica(1).is_indispensable());
}

TEST_F(LogFetchDuringStall, ASlowFetchThatNoCommitNeedsMovesNoLeader) {
  rig_.run(10'000);
  EXPECT_TRUE(rig_.replica(1).is_leader());
  EXPECT_TRUE(rig_.sent<LeaderTransfer>(1, 2).empty());
}

TEST(LogFetch, AnIdleLeaderOffersItsRangeIfCommitsWaitForAFetchThatIsNotKnownToBeSlow) {
  for (const bool is_busy : {false, true}) {
    Rig rig;
    stall_both_followers(rig);
    const auto fetch = std::make_shared<base::SteadyTime>(rig.now());
    rig.replica(1).on_fetch(2, fetch);
    rig.replica(1).on_fetch(3, fetch);
    rig.node(1).busy.on_busy(1, base::Millis(is_busy ? 1'000 : 0), rig.now());
    rig.run(700);
    EXPECT_EQ(rig.sent<LeaderTransfer>(1, 2).empty(), is_busy);
  }
}

/// Returns the standing of node 3 after its store has found a fetched key to be ahead.
DataState state_after_ahead(bool is_foremost) {
  Rig rig;
  for (const NodeId id : {1U, 2U, 3U}) {
    rig.replica(id).guard_commits();
  }
  rig.campaign(1);
  rig.node(2).is_stalled = is_foremost;
  rig.node(3).is_stalled = true;
  rig.submit(1, 1, "a");
  rig.submit(1, 2, "b");
  rig.run(200);
  rig.node(3).is_stalled = false;
  rig.run(1);
  rig.node(3).next_outcome = StoreOperation::Outcome::Ahead;
  rig.node(3).ahead_time = 70;
  rig.run();
  return rig.replica(3).hard_state().data_state;
}

TEST(LogFetch, OnlyAFollowerThatAnotherHasPassedMayBeginToCopy) {
  EXPECT_EQ(state_after_ahead(true), DataState::Current);
  EXPECT_EQ(state_after_ahead(false), DataState::Copying);
}

/// With the parameter true, the leader has not committed any entry of its term.
class LogFetchWindow : public ::testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(Terms, LogFetchWindow, ::testing::Bool());

TEST_P(LogFetchWindow, WithholdsNoEntryThatTheForemostFollowerMayAwait) {
  constexpr std::size_t kWindowBytes = 1'000;
  rig::Options options;
  options.tuning.window_bytes_max = kWindowBytes;
  Rig rig(rig::replicas(3), options);
  for (const NodeId id : {1U, 2U, 3U}) {
    rig.replica(id).guard_commits();
  }
  rig.drops = GetParam() ? rig::is_append : nullptr;
  stall_both_followers(rig);
  rig.drops = nullptr;
  // The large writes wait behind "b", and then form one batch that exceeds the window.
  rig.node(1).is_stalled = true;
  rig.submit(1, 2, "b");
  for (const unsigned number : {3U, 4U, 5U}) {
    rig.submit(1, number, std::string(kWindowBytes, 'w'),
               {.after = rig.replica(1).hard_state().position});
  }
  rig.node(1).is_stalled = false;
  rig.run(200);
  ASSERT_EQ(rig.node(1).executed.size(), 5U);
  EXPECT_EQ(rig.last_sent<Progress>(2, 1).received, rig.replica(1).hard_state().position.sequence);
}

class LogLag : public ::testing::TestWithParam<unsigned> {};
INSTANTIATE_TEST_SUITE_P(VoterAndDistantReplica, LogLag, ::testing::Values(0U, 1U));

TEST_P(LogLag, TheLeaderKnowsHowLateALiveFollowerIs) {
  Rig rig(rig::replicas(4), {.remote_members = GetParam()});
  rig.campaign(1);
  rig.node(4).is_stalled = true;
  rig.submit(1, 1, "a");
  EXPECT_EQ(rig.node(1).follower_lag, base::Millis(0));
  rig.run(3'000);
  rig.submit(1, 2, "b");
  EXPECT_EQ(std::chrono::floor<base::Seconds>(rig.node(1).follower_lag), base::Seconds(3));
  rig.isolate(4);
  rig.run(6'000);
  rig.submit(1, 3, "c");
  EXPECT_EQ(rig.node(1).follower_lag, base::Millis(0));
}

}  // namespace
}  // namespace kvferry::convergence::log::fetch_test
