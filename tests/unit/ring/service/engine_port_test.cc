#include "ring/service/engine_port.h"

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/base/log.h"
#include "tests/support/loop_rig.h"
#include "tests/support/recording_sink.h"

namespace kvferry::convergence::engine_port_test {
namespace {

TEST(EnginePort, ChargesTheMemoryBudgetUntilARequestIsAnswered) {
  constexpr std::size_t kCommandBytes = std::size_t{4} << 20;
  test::LoopRig rig(test::kEpoll);
  call::CallPool calls(rig.budget);
  test::RecordingSink sink(calls, *rig.loop);
  const std::unique_ptr<base::Log> log = base::Log::open({}).value();
  Hub hub(*log, nullptr, 1);
  EnginePort port(hub, *rig.loop, true);
  const test::Outcome& outcome = sink.make();
  const std::size_t before = rig.budget.used_bytes();

  port.run_keyless(*outcome.call, {.command = std::string(kCommandBytes, 'x')});
  EXPECT_GE(rig.budget.used_bytes(), before + kCommandBytes);
  port.shut();
  EXPECT_TRUE(outcome.is_done);
  EXPECT_EQ(rig.budget.used_bytes(), before);
}

TEST(EnginePort, FailsBatchesAndDropsPostsWithoutAnEngine) {
  using enum Outcome;
  test::LoopRig rig(test::kEpoll);
  const std::unique_ptr<base::Log> log = base::Log::open({}).value();
  Hub hub(*log, nullptr, 1);
  EnginePort port(hub, *rig.loop, true);
  std::vector<Outcome> outcomes;
  const auto keep = [&outcomes](const BatchResult& result) { outcomes = result.outcomes; };
  const std::size_t before = rig.budget.used_bytes();

  port.post("post");
  port.submit({.updates = 2}, keep);
  port.flush();
  EXPECT_EQ(outcomes, (std::vector{NotExecuted, NotExecuted}));
  EXPECT_EQ(rig.budget.used_bytes(), before);
  port.submit({.updates = 1}, keep);
  port.shut();
  EXPECT_EQ(outcomes, std::vector{Unknown});
}

}  // namespace
}  // namespace kvferry::convergence::engine_port_test
