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
  EXPECT_EQ(choose_flush_way({.spares_databases = true}), FlushWay::Walk);
  EXPECT_EQ(choose_flush_way({.spares_empty_databases = true}), FlushWay::Log);
  EXPECT_EQ(choose_flush_way({.spares_empty_databases = true, .has_one_datacenter = false}),
            FlushWay::Walk);
  EXPECT_EQ(choose_flush_way({.spares_databases = true, .has_range_of_caches = true}),
            FlushWay::Walk);
}

}  // namespace
}  // namespace kvferry::convergence::flush_plan_test
