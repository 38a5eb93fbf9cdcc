#include "proxy/backend/retry_budget.h"

#include <gtest/gtest.h>

namespace kvferry::backend::retry_budget_test {
namespace {

constexpr std::uint64_t kPlenty = 1'000'000;

std::uint64_t spend_all(RetryBudget& budget, std::uint64_t requests, std::uint32_t percent,
                        std::uint64_t saved_max = kPlenty) {
  std::uint64_t count = 0;
  while (budget.try_spend(requests, percent, saved_max)) {
    ++count;
  }
  return count;
}

TEST(RetryBudget, BeginsWithAFewAndEarnsAShareOfTheRequests) {
  RetryBudget budget;
  EXPECT_EQ(spend_all(budget, 0, 10), RetryBudget::kFirst);
  EXPECT_EQ(spend_all(budget, 9, 10), 0U);
  EXPECT_EQ(spend_all(budget, 10, 10), 1U);
  EXPECT_EQ(spend_all(budget, 2010, 10), 200U);
  EXPECT_EQ(spend_all(budget, 2010, 10), 0U);
  EXPECT_EQ(spend_all(budget, 2110, 100), 100U);
}

TEST(RetryBudget, SavesNoMoreThanItMay) {
  RetryBudget budget;
  EXPECT_EQ(spend_all(budget, kPlenty, 10, 500), 500U);
  EXPECT_EQ(spend_all(budget, 2 * kPlenty, 10, 1), RetryBudget::kFirst);
}

TEST(RetryBudget, OfNothingIsNothing) {
  RetryBudget budget;
  EXPECT_FALSE(budget.try_spend(kPlenty, 0, kPlenty));
}

}  // namespace
}  // namespace kvferry::backend::retry_budget_test
