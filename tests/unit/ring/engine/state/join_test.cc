#include "ring/engine/state/join.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::join_test {
namespace {

TEST(Join, EndsOnceAfterItIsClosedAndEveryBranchHasEnded) {
  std::vector<bool> results;
  const auto join = Join::start([&](bool is_done) { results.push_back(is_done); });
  join->branch()(true);
  const auto late = join->branch();
  join->close();
  EXPECT_TRUE(results.empty());
  late(true);
  EXPECT_EQ(results, std::vector<bool>{true});
}

TEST(Join, FailsIfAnyBranchFails) {
  std::vector<bool> results;
  const auto join = Join::start([&](bool is_done) { results.push_back(is_done); });
  join->branch()(false);
  join->branch()(true);
  join->close();
  EXPECT_EQ(results, std::vector<bool>{false});
}

}  // namespace
}  // namespace kvferry::convergence::join_test
