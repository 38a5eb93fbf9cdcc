#include "proxy/fanout/merge_failure.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvferry::fanout::merge_failure_test {
namespace {

using call::FailureKind;
using Parts = std::vector<call::Failure>;

constexpr call::Failure kDown = call::not_sent(FailureKind::Down);

TEST(MergedFailure, IsNotSentOnlyWhenNoPartWasSent) {
  EXPECT_EQ(merged_failure(FailureKind::Down, Parts{kDown, kDown}), kDown);
  for (const call::Failure other : {call::Failure{}, kLostPart}) {
    EXPECT_EQ(merged_failure(FailureKind::Down, Parts{kDown, other}),
              call::outcome_unknown(FailureKind::Down));
  }
}

TEST(MergedFailure, IsNoneForAnErrorOfABackend) {
  EXPECT_EQ(merged_failure(FailureKind::None, Parts{call::Failure{}, kLostPart}), call::Failure{});
}

}  // namespace
}  // namespace kvferry::fanout::merge_failure_test
