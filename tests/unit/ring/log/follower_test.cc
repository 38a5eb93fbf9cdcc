#include "ring/log/follower.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::follower_test {
namespace {

using rig::Rig;
using rig::state_after;

/// Node 3 is behind the tail of any leader, so it has to copy.
std::array<HardState, 3> third_is_behind() {
  return {state_after(5), state_after(5), state_after(2)};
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
  while (rig.last_sent<Heartbeat>(1, 2).last.sequence < 2) {
    rig.run(10);
  }
  ASSERT_EQ(rig.last_sent<Heartbeat>(1, 2).sent, 2U) << "a copy travels behind the entry";
  rig.run(20);
  EXPECT_TRUE(rig.replica(2).is_up_to_date());
  rig.run(100);
  EXPECT_FALSE(rig.replica(2).is_up_to_date());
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

TEST(LogFollower, StoresThatItIsCopyingBeforeItCopies) {
  Rig rig(third_is_behind());
  rig.isolate(3);
  rig.campaign(1);
  rig.deliver(1, 3, Progress{.term = 2});  // The store takes the new term before it stalls.
  rig.node(3).is_stalled = true;
  rig.deliver(1, 3, rig.last_sent<Heartbeat>(1, 3));
  ASSERT_EQ(rig.replica(3).hard_state().standing, Standing::Copying);
  EXPECT_FALSE(rig.node(3).is_copying);

  rig.node(3).is_stalled = false;
  rig.run();
  EXPECT_EQ(rig.node(3).stored.standing, Standing::Copying);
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
  EXPECT_EQ(rig.node(3).stored.standing, Standing::Copying);

  rig.drops = nullptr;
  rig.run(200);
  EXPECT_EQ(rig.node(3).stored.standing, Standing::Current);
  EXPECT_EQ(rig.node(3).stored.position, (Position{2, 7}));
}

}  // namespace
}  // namespace kvferry::convergence::log::follower_test
