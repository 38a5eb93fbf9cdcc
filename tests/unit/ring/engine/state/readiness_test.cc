#include "ring/engine/state/readiness.h"

#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::convergence::readiness_test {
namespace {

using testing::StartsWith;

constexpr NodeId kOwn{100};
constexpr NodeId kB{101};
constexpr NodeId kC{102};
constexpr NodeId kX{103};
constexpr NodeId kY{104};

/// This node is called a. At first all nodes reach each other.
struct Members {
  MemberFacts own{.id = kOwn, .name = "a"};
  MemberFacts b{.id = kB, .name = "b", .is_up = true, .has_connected = true};
  MemberFacts c{.id = kC, .name = "c", .is_up = true, .has_connected = true};
  std::vector<MemberFacts> more{};

  Readiness judge() const {
    std::vector<MemberFacts> others = {b, c};
    others.insert(others.end(), more.begin(), more.end());
    return judge_readiness(own, others);
  }
};

TEST(RingReadiness, NothingHoldsUpAHealthyRingOrASingleNode) {
  for (const Readiness& result : {Members().judge(), judge_readiness({.id = kOwn}, {})}) {
    EXPECT_TRUE(result.is_connected);
    EXPECT_FALSE(result.lacks_partner);
    EXPECT_EQ(result.stop_obstacle, "");
  }
}

TEST(RingReadiness, EveryLivePeerMustReachTheNode) {
  Members ring;
  ring.c.unreached = {kOwn};
  EXPECT_FALSE(ring.judge().is_connected);
  EXPECT_THAT(ring.judge().stop_obstacle, StartsWith("c does not reach a;"));
  ring.b.unreached = {kOwn};
  EXPECT_FALSE(ring.judge().is_connected);
}

TEST(RingReadiness, APeersConnectionToTheEarlierProcessDoesNotCount) {
  Members ring;
  ring.c.has_connected = false;
  EXPECT_FALSE(ring.judge().is_connected);
}

TEST(RingReadiness, AnUnreachableMemberIsDeadOnlyIfNoPeerReachesIt) {
  Members ring;
  ring.c.is_up = false;
  EXPECT_FALSE(ring.judge().is_connected);
  EXPECT_THAT(ring.judge().stop_obstacle, StartsWith("a does not reach c;"));
  ring.b.unreached = {kC};
  EXPECT_TRUE(ring.judge().is_connected);
  EXPECT_TRUE(ring.judge().lacks_partner);
  EXPECT_EQ(ring.judge().stop_obstacle, "c is down or cut off");
}

TEST(RingReadiness, AMemberWhoseNameIsBeingResolvedIsNotDead) {
  Members ring;
  ring.b.is_up = ring.c.is_up = false;
  EXPECT_TRUE(ring.judge().is_connected);
  ring.c.is_untried = true;
  EXPECT_FALSE(ring.judge().is_connected);
}

TEST(RingReadiness, APeerThatReachesNobodyIsAwaitedOnlyIfNoOtherIsLeft) {
  Members ring;
  ring.c.unreached = {kOwn, kB};
  EXPECT_TRUE(ring.judge().is_connected);
  EXPECT_TRUE(ring.judge().lacks_partner);
  ring.b.is_up = false;
  EXPECT_FALSE(ring.judge().is_connected);
}

TEST(RingReadiness, AnotherDatacenterIsAwaitedUnlessItReachesNoLocalNode) {
  Members ring;
  for (const NodeId id : {kX, kY}) {
    ring.more.push_back({.id = id, .is_local = false, .is_up = true, .unreached = {kOwn, kB, kC}});
  }
  EXPECT_TRUE(ring.judge().is_connected);
  ring.more.back().unreached = {kOwn};
  EXPECT_FALSE(ring.judge().is_connected);
}

TEST(RingReadiness, AMemberOfOtherRangesHoldsUpOnlyTheNextStop) {
  Members ring;
  ring.more = {{.id = kX, .name = "x", .is_partner = false, .is_up = true}};
  EXPECT_TRUE(ring.judge().is_connected);
  EXPECT_THAT(ring.judge().stop_obstacle, StartsWith("x does not reach a;"));
}

TEST(RingReadiness, ABrokenLinkBetweenTwoOthersHoldsUpOnlyTheNextStop) {
  Members ring;
  ring.b.unreached = {kC};
  EXPECT_TRUE(ring.judge().is_connected);
  EXPECT_THAT(ring.judge().stop_obstacle, StartsWith("b does not reach c;"));
}

TEST(RingReadiness, NoNodeMayStopWhileAnyMemberIsBehind) {
  Members ring;
  ring.own.catch_up = CatchUp::Impossible;
  EXPECT_THAT(ring.judge().stop_obstacle, StartsWith("a has not caught up"));
  ring.own.catch_up = CatchUp::Done;
  ring.c.catch_up = CatchUp::UnderWay;
  EXPECT_THAT(ring.judge().stop_obstacle, StartsWith("c has not caught up"));
  EXPECT_EQ(ring.judge().catch_up, CatchUp::Done);
}

}  // namespace
}  // namespace kvferry::convergence::readiness_test
