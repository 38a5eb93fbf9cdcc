#include "ring/engine/keyspace/flush_plan.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::flush_plan_test {
namespace {

TEST(FlushPlan, OnlyCachesEnterAnEpochThatNoLogHasDecided) {
  EXPECT_EQ(choose_flush_strategy({}), FlushStrategy::Log);
  EXPECT_EQ(choose_flush_strategy({.has_one_log = false}), FlushStrategy::Walk);
  EXPECT_EQ(choose_flush_strategy({.has_range_of_caches = true, .has_one_log = false}),
            FlushStrategy::Epoch);
}

TEST(FlushPlan, NoEpochErasesAnotherDatabase) {
  FlushFacts facts{.spares_databases = true, .has_range_of_caches = true};
  EXPECT_EQ(choose_flush_strategy(facts), FlushStrategy::Log);
  facts.has_one_log = false;
  EXPECT_EQ(choose_flush_strategy(facts), FlushStrategy::Walk);
  facts.are_others_empty = true;
  EXPECT_EQ(choose_flush_strategy(facts), FlushStrategy::Epoch);
}

TEST(FlushPlan, OneDatabaseGetsAStampOnlyIfThatCoversAllItsKeysOnAllMembers) {
  EXPECT_EQ(choose_flush_strategy({.spares_databases = true}), FlushStrategy::Log);
  EXPECT_EQ(choose_flush_strategy({.spares_databases = true, .has_unversioned_keys = true}),
            FlushStrategy::Walk);
  EXPECT_EQ(choose_flush_strategy({.spares_databases = true, .can_apply_stamp = false}),
            FlushStrategy::Walk);
}

}  // namespace
}  // namespace kvferry::convergence::flush_plan_test
