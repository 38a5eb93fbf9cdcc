// A leader that sends entries during its own fsync, and answers that need fewer entries.
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::sync_test {
namespace {

using rig::Envelope;
using rig::kCoordinator;
using rig::Rig;
using Texts = std::vector<std::string>;

/// Replica 1 leads. Entry 1 is committed, and the fsync of the next one does not end by itself.
class SlowFsync : public ::testing::Test {
 protected:
  SlowFsync() {
    for (NodeId id = 1; id <= 3; ++id) {
      rig_.replica(id).guard_commits();
    }
    rig_.campaign(1);
    rig_.node(1).reports_syncs = true;
    rig_.node(1).is_stalled = true;
  }

  void end_fsync() {
    rig_.node(1).is_stalled = false;
    rig_.run();
  }
  void submit_from_follower() {
    rig_.deliver(
        2, 1,
        Submission{.id = {2, 1}, .term = 1, .confirms_term = true, .home = 2, .requests = "SET"});
  }
  Sequence committed_on(NodeId id) {
    return rig_.replica(id).hard_state().provenance.value_or(Provenance()).committed.last;
  }

  Rig rig_;
};

TEST_F(SlowFsync, TheLeaderCountsItselfOnlyAfterItsFsync) {
  rig_.submit(1, 1, "SET");
  rig_.run(200);
  EXPECT_EQ(rig_.node(2).stored.position.sequence, 2U);
  EXPECT_EQ(rig_.last_sent<Heartbeat>(1, 2).last.sequence, 1U);
  EXPECT_EQ(committed_on(1), 1U);
  EXPECT_EQ(rig_.replica(1).lags(), (std::vector<std::uint64_t>{0, 0, 0}));
  EXPECT_EQ(rig_.replies(1), Texts{});
  end_fsync();
  EXPECT_EQ(committed_on(1), 2U);
  EXPECT_EQ(rig_.replies(1), Texts{"SET"});
}

TEST_F(SlowFsync, AFollowerAnswersItsClientOnlyAfterTheLeadersFsync) {
  submit_from_follower();
  rig_.run(200);
  EXPECT_EQ(rig_.node(2).stored.position.sequence, 2U);
  EXPECT_EQ(rig_.sent<Answer>(2, 2).size(), 0U);
  rig_.drops = [](const Envelope& one) { return std::holds_alternative<Heartbeat>(one.message); };
  end_fsync();
  EXPECT_EQ(rig_.last_sent<Answer>(2, 2).replies, "SET");
}

TEST_F(SlowFsync, AHeartbeatReplacesLostNewsOfTheFsync) {
  submit_from_follower();
  rig_.drops = rig::is_append;
  end_fsync();
  rig_.run(100);
  EXPECT_EQ(rig_.sent<Answer>(2, 2).size(), 1U);
}

TEST_F(SlowFsync, AFollowerCallsAnEntryCommittedOnlyAfterTheLeadersFsync) {
  rig_.submit(1, 1, "SET");
  EXPECT_EQ(committed_on(2), 1U);
  EXPECT_EQ(rig_.node(2).stored.provenance.value_or(Provenance()).committed.last, 1U);
  rig_.drops = [](const Envelope& one) { return std::holds_alternative<Heartbeat>(one.message); };
  end_fsync();
  EXPECT_EQ(committed_on(2), 2U);
}

TEST_F(SlowFsync, AFollowerThatNoReplyNeedsGetsTheEntryWithTheNextHeartbeat) {
  rig_.submit(1, 1, "SET", {.is_bulk = true, .home = 2});
  EXPECT_EQ(rig_.node(3).stored.position.sequence, 1U);
  rig_.run(100);
  EXPECT_EQ(rig_.node(3).stored.position.sequence, 2U);
}

TEST(LogSync, OtherDatacentersGetNoEntryBeforeTheLeadersFsync) {
  Rig rig(rig::replicas(4), {.remote_members = 1});
  rig.campaign(1);
  rig.node(1).reports_syncs = true;
  rig.node(1).is_stalled = true;
  rig.submit(1, 1, "SET");
  rig.run(200);
  EXPECT_EQ(rig.node(3).stored.position.sequence, 2U);
  EXPECT_EQ(rig.node(4).stored.position.sequence, 1U);
}

TEST(LogSync, BothFormsOfAnAppendKeepHowFarTheLeaderHasStored) {
  const Append append{.term = 1, .entries = {{.position = {1, 5}}}, .synced = 4};
  std::string plain;
  append_message(plain, append);
  EXPECT_EQ(std::get<Append>(parse_message(plain).value_or(Append{})).synced, Sequence{4});
  std::string shortened;
  append_message(shortened, ShortAppend{.append = append, .excerpts = {{.bytes = 1}}});
  EXPECT_EQ(std::get<ShortAppend>(parse_message(shortened).value_or(ShortAppend{})).append.synced,
            Sequence{4});
}

TEST(LogReads, AReadThatHasSeenNoEntryStillWaitsForTheFirstOfTheTerm) {
  Rig rig;
  rig.node(1).read_sees = 0;
  rig.campaign(1);
  rig.drops = rig::is_append;
  rig.submit(1, 1, "SET");
  rig.submit(1, 2, "GET", {.is_read = true, .confirms_term = true});
  EXPECT_EQ(rig.replies(1), Texts{"GET"});

  // In the next term, the store cannot tell what the uncommitted entry has written.
  rig.drops = [](const Envelope& one) {
    const auto* const append = std::get_if<Append>(&one.message);
    return append != nullptr && !append->entries.empty();
  };
  rig.campaign(1);
  rig.submit(1, 3, "LATER", {.is_read = true, .confirms_term = true});
  EXPECT_EQ(rig.node(1).executed.back(), "LATER");
  EXPECT_EQ(rig.replies(1), Texts{"GET"});
}

bool answers_without_entry(Rig& rig, std::uint64_t number) {
  const Submission pop{.id = {kCoordinator, number}, .term = 1};
  const bool is_taken = rig.replica(1).answer_without_entry(pop, "miss", rig.now());
  rig.run();
  return is_taken;
}

TEST(LogUnlogged, AnAnswerWithoutAnEntryWaitsAsAReadDoes) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  EXPECT_TRUE(answers_without_entry(rig, 1));
  EXPECT_EQ(rig.sent<Answer>(1, kCoordinator).size(), 0U);
  rig.drops = {};
  rig.run(200);
  EXPECT_EQ(rig.last_sent<Answer>(1, kCoordinator).kind, Answer::Kind::Unlogged);
  EXPECT_EQ(rig.node(1).stored.position.sequence, 1U);
}

TEST(LogUnlogged, ARetryOfAnEntryIsNotAnsweredWithoutIt) {
  Rig rig;
  rig.campaign(1);
  rig.submit(1, 1, "POP");
  EXPECT_FALSE(answers_without_entry(rig, 1));
}

}  // namespace
}  // namespace kvferry::convergence::log::sync_test
