#include "ring/engine/state/node_clock.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::node_clock_test {
namespace {

constexpr std::int64_t kStartMs = 1'000'000;

class ManualTime final : public Environment {
 public:
  base::SteadyTime now() const override { return base::SteadyTime(base::Millis(elapsed_ms)); }
  std::int64_t unix_ms() const override { return kStartMs + elapsed_ms; }
  std::uint64_t random() override { return 0; }
  void after(base::Millis /*delay*/, base::Callback<void()> /*task*/) override {}
  void log(base::LogLevel /*level*/, std::string_view /*message*/,
           std::initializer_list<base::LogField> /*fields*/) override {
    ++warnings;
  }

  std::int64_t elapsed_ms = 0;
  int warnings = 0;
};

TEST(NodeClock, StampsFollowTheWallClockOnlyAfterItWasChecked) {
  ManualTime time;
  NodeClock clock(time);
  EXPECT_EQ(clock.next().unix_ms(), 0);
  clock.check({});
  EXPECT_EQ(clock.next().unix_ms(), kStartMs);
}

TEST(NodeClock, FollowsTheMedianOnlyBeyondTheSkewLimit) {
  ManualTime time;
  NodeClock clock(time);
  const std::int64_t limit = kStartMs + kClockSkewMax.count();
  clock.check({limit, limit + 50});
  EXPECT_EQ(clock.unix_ms(), kStartMs);
  clock.check({limit + 1, limit + 50});
  clock.check({limit + 1, limit + 50});
  EXPECT_EQ(clock.unix_ms(), limit + 1);
  EXPECT_EQ(time.warnings, 1);
}

TEST(NodeClock, KeepsItsCorrectionWhilePeersAreAway) {
  ManualTime time;
  NodeClock clock(time);
  clock.check({2 * kStartMs, 2 * kStartMs});
  clock.check({2 * kStartMs});
  EXPECT_EQ(clock.correction_ms(), kStartMs);
  clock.check({});
  EXPECT_EQ(clock.correction_ms(), kStartMs);
  clock.check({kStartMs});
  EXPECT_EQ(clock.correction_ms(), 0);
}

TEST(NodeClock, ItsAnchorHidesAStepThatNoCheckHasSeen) {
  ManualTime time;
  NodeClock clock(time);
  EXPECT_EQ(ring_unix_ms(2 * kStartMs, time.now(), clock.anchor_ms()), 2 * kStartMs);
  clock.check({});
  const std::int64_t limit = kStartMs + kClockSkewMax.count();
  EXPECT_EQ(ring_unix_ms(limit, time.now(), clock.anchor_ms()), limit);
  EXPECT_EQ(ring_unix_ms(limit + 1, time.now(), clock.anchor_ms()), kStartMs);
  EXPECT_EQ(ring_unix_ms(0, time.now(), clock.anchor_ms()), kStartMs);
}

TEST(NodeClock, OneWrongPeerDoesNotMoveIt) {
  ManualTime time;
  NodeClock clock(time);
  clock.check({2 * kStartMs});
  EXPECT_EQ(clock.correction_ms(), 0);
}

TEST(NodeClock, StampsFromTheFutureAdvanceUntilTheWallClockCatchesUp) {
  ManualTime time;
  NodeClock clock(time);
  clock.check({});
  clock.observe(Stamp::at(kStartMs + 10'000));
  const auto run_for = [&](int seconds) {
    for (; seconds > 0; --seconds) {
      time.elapsed_ms += 1'000;
      clock.tick();
    }
  };
  clock.tick();
  run_for(4);
  EXPECT_EQ(clock.next().unix_ms(), kStartMs + 12'000);
  run_for(20);
  EXPECT_EQ(clock.next().unix_ms(), time.unix_ms());
}

}  // namespace
}  // namespace kvferry::convergence::node_clock_test
