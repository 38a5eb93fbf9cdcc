#include "ring/engine/keyspace/flush_plan.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::flush_plan_test {
namespace {

TEST(FlushPlan, OnlyCachesEnterAnEpochThatNoLogHasDecided) {
  EXPECT_EQ(choose_flush_way({}), FlushWay::Log);
  EXPECT_EQ(choose_flush_way({.has_one_log = false}), FlushWay::Walk);
  EXPECT_EQ(choose_flush_way({.has_earlier_release = true}), FlushWay::Walk);
  EXPECT_EQ(choose_flush_way({.has_range_of_caches = true, .has_one_log = false}), FlushWay::Epoch);
}

TEST(FlushPlan, NoEpochErasesAnotherDatabase) {
  FlushFacts facts{.spares_databases = true, .has_range_of_caches = true};
  EXPECT_EQ(choose_flush_way(facts), FlushWay::Log);
  facts.has_one_log = false;
  EXPECT_EQ(choose_flush_way(facts), FlushWay::Walk);
  facts.are_others_empty = true;
  EXPECT_EQ(choose_flush_way(facts), FlushWay::Epoch);
}

TEST(FlushPlan, OneDatabaseGetsAStampOnlyIfThatCoversAllItsKeysOnAllMembers) {
  EXPECT_EQ(choose_flush_way({.spares_databases = true}), FlushWay::Log);
  EXPECT_EQ(choose_flush_way({.spares_databases = true, .has_unversioned_keys = true}),
            FlushWay::Walk);
  EXPECT_EQ(choose_flush_way({.spares_databases = true, .can_apply_stamp = false}), FlushWay::Walk);
}

}  // namespace
}  // namespace kvferry::convergence::flush_plan_test
