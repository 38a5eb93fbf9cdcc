// The safety rules of a flush entry.
#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ring/model/codec.h"
#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::flush_test {
namespace {

using rig::kFlushTime;
using rig::Rig;
using Texts = std::vector<std::string>;

void submit_flush(Rig& rig, NodeId leader, std::uint64_t number) {
  rig.submit(leader, number, "",
             {.after = rig.replica(leader).leader_status().position, .is_flush = true});
}

std::string reply_with(std::uint64_t time) {
  return encode(encode(time));
}

TEST(LogFlush, IsDecidedOnlyOnceAMajorityHasItsEntry) {
  Rig rig;
  rig.campaign(1);
  rig.drops = rig::is_append;
  submit_flush(rig, 1, 1);
  EXPECT_EQ(rig.node(1).stored.flush.time, kFlushTime);
  EXPECT_FALSE(rig.replica(1).has_decided_flush());
  EXPECT_EQ(rig.replies(1), Texts{});

  rig.drops = {};
  rig.run(300);
  EXPECT_TRUE(rig.replica(1).has_decided_flush());
  EXPECT_EQ(rig.replies(1), Texts{reply_with(kFlushTime)});
  EXPECT_EQ(rig.node(2).stored.flush.time, kFlushTime);
}

TEST(LogFlush, NoLeaderRunsARequestAfterItsEntry) {
  Rig rig;
  rig.campaign(1);
  submit_flush(rig, 1, 1);
  rig.submit(1, 2, "SET");
  rig.submit(1, 3, "GET", {.is_read = true});
  rig.isolate(1);
  rig.campaign(2);
  rig.submit(2, 4, "SET", {.after = rig.replica(2).leader_status().position});
  EXPECT_TRUE(rig.replica(2).has_decided_flush());
  EXPECT_EQ(rig.node(1).executed, Texts{});
  EXPECT_EQ(rig.node(2).executed, Texts{});
}

TEST(LogFlush, ThatArrivesAfterAnotherWriteGetsNoEntryAndMayAskAgain) {
  Rig rig;
  rig.campaign(1);
  const Position seen = rig.replica(1).leader_status().position;
  rig.submit(1, 1, "SET");
  rig.submit(1, 2, "", {.after = seen, .is_flush = true});
  EXPECT_EQ(rig.replies(1), (Texts{"SET", reply_with(0)}));
  EXPECT_EQ(rig.node(1).stored.flush.time, 0U);

  rig.submit(1, 3, "LATER");
  submit_flush(rig, 1, 4);
  EXPECT_TRUE(rig.replica(1).has_decided_flush());
  EXPECT_EQ(rig.node(1).executed, Texts{"SET"});
}

TEST(LogFlush, ThatDoesNotAskAgainHoldsRequestsOnlyBriefly) {
  Rig rig;
  rig.campaign(1);
  rig.submit(1, 1, "", {.is_flush = true});
  rig.submit(1, 2, "SET");
  rig.run(static_cast<int>(Tuning().election_timeout.count()));
  EXPECT_EQ(rig.replies(1), (Texts{reply_with(0), "SET"}));
}

TEST(LogFlush, SeveralThatDoNotAskAgainHoldRequestsOnlyOnce) {
  Rig rig;
  rig.campaign(1);
  rig.drops = rig::is_append;
  rig.submit(
      1, 1, "",
      {.after = rig.replica(1).leader_status().position, .is_flush = true, .flush_scope = 1});
  for (std::uint64_t number = 2; number < 8; number += 2) {
    rig.submit(1, number, "", {.is_flush = true});
    rig.submit(1, number + 1, "SET");
  }
  rig.drops = {};
  rig.run(300 + static_cast<int>(Tuning().election_timeout.count()));
  EXPECT_EQ(rig.node(1).executed, Texts(3, "SET"));
}

TEST(LogFlush, IsRolledBackIfTheOthersHaveGoneOnWithoutIt) {
  Rig rig;
  rig.campaign(1);
  rig.isolate(1);
  submit_flush(rig, 1, 1);
  rig.campaign(2);
  rig.drops = {};
  rig.run(300);
  EXPECT_TRUE(rig.node(1).is_copying);
  EXPECT_EQ(rig.node(1).stored.flush.time, 0U);
}

TEST(LogFlush, ReachesAFollowerThatCopiesInsteadOfApplyingIt) {
  std::vector<HardState> states = rig::replicas(3, 5);
  states[2] = rig::state_after(2);
  Rig rig(states);
  rig.isolate(3);
  rig.campaign(1);
  submit_flush(rig, 1, 1);
  rig.drops = {};
  rig.run(300);
  EXPECT_TRUE(rig.node(3).is_copying);
  EXPECT_EQ(rig.node(3).stored.flush.time, kFlushTime);
}

void submit_flushdb(Rig& rig, NodeId leader, const Position& after) {
  rig.submit(leader, 1, "", {.after = after, .is_flush = true, .flush_scope = flush_scope_of(3)});
}

TEST(LogFlush, OfOneDatabaseHoldsRequestsUntilItIsCommitted) {
  Rig rig;
  rig.campaign(1);
  rig.drops = rig::is_append;
  submit_flushdb(rig, 1, rig.replica(1).leader_status().position);
  rig.submit(1, 2, "SET");
  EXPECT_EQ(rig.node(1).stored.flush, (PendingFlush{kFlushTime, flush_scope_of(3)}));
  EXPECT_EQ(rig.node(1).executed, Texts{});

  rig.drops = {};
  rig.run(300);
  EXPECT_EQ(rig.replies(1), (Texts{reply_with(kFlushTime), "SET"}));
  EXPECT_EQ(rig.node(2).stored.flush, PendingFlush{});
}

TEST(LogFlush, OfOneDatabaseDoesNotRunAgainWhenItIsRetried) {
  Rig rig;
  rig.campaign(1);
  const Position seen = rig.replica(1).leader_status().position;
  submit_flushdb(rig, 1, seen);
  rig.isolate(1);
  rig.campaign(2);
  const Position elected = rig.replica(2).leader_status().position;
  submit_flushdb(rig, 2, seen);
  EXPECT_EQ(rig.replies(2), Texts{reply_with(kFlushTime)});
  EXPECT_EQ(rig.replica(2).leader_status().position, elected);
}

}  // namespace
}  // namespace kvferry::convergence::log::flush_test
