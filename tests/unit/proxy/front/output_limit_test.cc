#include "proxy/front/output_limit.h"

#include <gtest/gtest.h>

namespace kvferry::front::output_limit_test {
namespace {

using Verdict = OutputGuard::Verdict;

constexpr OutputLimit kLimit{.hard_bytes = 1000, .soft_bytes = 100, .soft_time = base::Seconds(10)};

base::SteadyTime at(int seconds) {
  return base::SteadyTime{} + base::Seconds(1000 + seconds);
}

TEST(OutputGuard, TheHardLimitHoldsAtOnce) {
  OutputGuard guard;
  EXPECT_EQ(guard.look(kLimit, 999, at(0)), Verdict::Watch);
  EXPECT_EQ(guard.look(kLimit, 1000, at(0)), Verdict::Over);
}

TEST(OutputGuard, TheSoftLimitHoldsWhenItIsExceededForLong) {
  OutputGuard guard;
  EXPECT_EQ(guard.look(kLimit, 99, at(0)), Verdict::Fine);
  EXPECT_EQ(guard.look(kLimit, 100, at(1)), Verdict::Watch);
  EXPECT_EQ(guard.look(kLimit, 500, at(11)), Verdict::Watch);
  EXPECT_EQ(guard.look(kLimit, 500, at(12)), Verdict::Over);
}

TEST(OutputGuard, AClientThatHasCaughtUpBeginsAnew) {
  OutputGuard guard;
  EXPECT_EQ(guard.look(kLimit, 100, at(0)), Verdict::Watch);
  EXPECT_EQ(guard.look(kLimit, 99, at(9)), Verdict::Fine);
  EXPECT_EQ(guard.look(kLimit, 100, at(11)), Verdict::Watch);
  EXPECT_EQ(guard.look(kLimit, 100, at(21)), Verdict::Watch);
}

TEST(OutputGuard, ZeroIsNoLimit) {
  OutputGuard guard;
  EXPECT_EQ(guard.look({}, std::uint64_t{1} << 40, at(0)), Verdict::Fine);
  EXPECT_EQ(guard.look({.hard_bytes = 10}, 9, at(0)), Verdict::Fine);
}

}  // namespace
}  // namespace kvferry::front::output_limit_test
