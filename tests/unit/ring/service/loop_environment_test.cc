#include "ring/service/loop_environment.h"

#include <thread>

#include <gtest/gtest.h>

#include "ring/engine/state/node_clock.h"
#include "tests/support/loop_rig.h"

namespace kvferry::convergence::loop_environment_test {
namespace {

TEST(LoopEnvironment, DoesNotMakeALongIterationLookLikeAWrongClock) {
  test::LoopRig rig(test::kEpoll);
  const auto log = base::Log::open({}).value();
  LoopEnvironment environment(*rig.loop, *log);
  rig.run_turns(1);
  NodeClock clock(environment);
  const std::int64_t peers = clock.base_of(environment.unix_ms());

  std::this_thread::sleep_for(kClockSkewMax + base::Millis(100));
  clock.check({peers, peers});
  EXPECT_EQ(clock.correction_ms(), 0);
}

}  // namespace
}  // namespace kvferry::convergence::loop_environment_test
