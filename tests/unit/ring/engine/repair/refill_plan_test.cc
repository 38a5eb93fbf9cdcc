#include "ring/engine/repair/refill_plan.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::refill_plan_test {
namespace {

using Verdict = RefillPlan::Verdict;
constexpr NodeId kSelf = 5;

RefillPlan plan_for(const std::vector<RefillSource>& sources) {
  RefillPlan plan;
  plan.add_range(kSelf, sources);
  return plan;
}

TEST(RefillPlan, AMajorityOfUndoubtedReplicasSuffices) {
  const RefillPlan plan =
      plan_for({{.id = 1}, {.id = 2}, {.id = 3}, {.id = 4, .is_current = false}});
  EXPECT_EQ(plan.verdict, Verdict::Refill);
  EXPECT_TRUE(plan.is_dispensable);
}

TEST(RefillPlan, WaitsForAMissingReplicaEvenBesideAnUndoubtedLeader) {
  const RefillPlan plan =
      plan_for({{.id = 1, .has_all_writes = true}, {.id = 2, .is_current = false}});
  EXPECT_EQ(plan.verdict, Verdict::Wait);
  EXPECT_EQ(plan.awaited, 2U);
  EXPECT_FALSE(plan.is_dispensable);
}

TEST(RefillPlan, AnUndoubtedFollowerAloneMayLackWrites) {
  const RefillPlan plan =
      plan_for({{.id = 1}, {.id = 9, .is_doubted = true, .has_all_writes = true}});
  EXPECT_EQ(plan.verdict, Verdict::Ask);
  EXPECT_TRUE(plan.has_undoubted_source);
}

TEST(RefillPlan, BesideAnUndoubtedLeaderTheLowestIdGoesFirst) {
  const RefillSource leader{.id = 1, .has_all_writes = true};
  EXPECT_EQ(plan_for({leader, {.id = 9, .is_doubted = true}}).verdict, Verdict::Refill);
  const RefillPlan plan = plan_for({leader, {.id = 2, .is_doubted = true}});
  EXPECT_EQ(plan.verdict, Verdict::Wait);
  EXPECT_EQ(plan.awaited, 2U);
}

TEST(RefillPlan, TheOtherOfTwoReplicasHasAllWritesButNoMajority) {
  const RefillPlan plan = plan_for({{.id = 1}});
  EXPECT_EQ(plan.verdict, Verdict::Refill);
  EXPECT_FALSE(plan.is_dispensable);
}

TEST(RefillPlan, AnotherDatacenterIsASourceOnlyForTheOperator) {
  EXPECT_EQ(plan_for({}).verdict, Verdict::Ask);
  EXPECT_FALSE(plan_for({}).has_source);
  const RefillPlan plan = plan_for({{.id = 1, .is_local = false, .has_all_writes = true}});
  EXPECT_EQ(plan.verdict, Verdict::Ask);
  EXPECT_TRUE(plan.has_undoubted_source);
}

TEST(RefillPlan, EveryRangeMustAllowIt) {
  RefillPlan plan = plan_for({{.id = 1}, {.id = 2, .is_current = false}});
  plan.add_range(kSelf, std::vector<RefillSource>{{.id = 3}, {.id = 4}});
  EXPECT_EQ(plan.verdict, Verdict::Wait);
  EXPECT_FALSE(plan.is_dispensable);
}

}  // namespace
}  // namespace kvferry::convergence::refill_plan_test
