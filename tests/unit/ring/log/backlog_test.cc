// A follower that applies nothing for a while, because it fetches a large value.
#include <gtest/gtest.h>

#include "tests/unit/ring/log/rig.h"

namespace kvferry::convergence::log::backlog_test {
namespace {

constexpr std::size_t kWriteBytes = 1000;

/// The tail holds about 10 writes, and 50 for a live follower. Node 1 leads.
class LogBacklog : public testing::Test {
 protected:
  static rig::Options options() {
    rig::Options options;
    options.tuning.tail_bytes_max = 10 * kWriteBytes;
    options.tuning.kept_bytes_max = 60 * kWriteBytes;
    options.tuning.window_bytes_max = 2 * kWriteBytes;
    return options;
  }
  LogBacklog() { rig_.campaign(1); }

  /// Each write takes 20 ms.
  void write(int count) {
    for (; count > 0; --count) {
      rig_.submit(1, ++number_, std::string(kWriteBytes, 'w'),
                  {.after = rig_.replica(1).hard_state().position});
    }
  }
  /// Node 3 applies none of that many writes, and then goes on while a few more arrive.
  void write_past_third(int count) {
    rig_.node(3).is_stalled = true;
    write(count);
    rig_.node(3).is_stalled = false;
    write(10);
  }
  bool is_outrun() { return rig_.replica(3).follower()->is_outrun(); }

  rig::Rig rig_{rig::replicas(3), options()};
  std::uint64_t number_ = 0;
};

TEST_F(LogBacklog, ANewLeaderStillHasTheEntriesThatASlowFollowerLacks) {
  rig_.node(3).is_stalled = true;
  write(30);
  rig_.campaign(2);
  rig_.run(300);
  ASSERT_TRUE(rig_.replica(2).is_leader());
  rig_.node(3).is_stalled = false;
  rig_.run(500);
  EXPECT_TRUE(rig_.node(3).copy_causes.empty());
  EXPECT_EQ(rig_.node(3).stored.position, rig_.node(2).stored.position);
}

TEST_F(LogBacklog, TheLeaderKeepsTheEntriesThatALiveFollowerLacks) {
  write_past_third(40);
  rig_.run(300);
  EXPECT_FALSE(rig_.node(3).is_copying);
  EXPECT_EQ(rig_.node(3).stored.position, rig_.node(1).stored.position);
}

TEST_F(LogBacklog, AFollowerIsFarBehindOnlyAfterSomeSecondsAndUntilItHasCaughtUp) {
  const auto is_far_behind = [this] { return rig_.replica(3).follower()->is_far_behind(); };
  write(5);
  rig_.run(10'000);
  EXPECT_FALSE(is_far_behind()) << "an idle follower";
  rig_.node(3).is_stalled = true;
  write(30);
  rig_.run(2'000);
  EXPECT_FALSE(is_far_behind());
  rig_.run(4'000);
  EXPECT_TRUE(is_far_behind());
  EXPECT_FALSE(rig_.replica(2).follower()->is_far_behind());
  rig_.node(3).is_stalled = false;
  rig_.run(300);
  EXPECT_FALSE(is_far_behind());
}

TEST_F(LogBacklog, ASlowDiskGetsAWiderWindow) {
  const auto received_by_third = [this] {
    const std::uint64_t before = rig_.node(3).stored.position.sequence.value;
    std::uint64_t last = before;
    rig_.drops = [&](const rig::Envelope& envelope) {
      const auto* const append = std::get_if<Append>(&envelope.message);
      if (envelope.to == 3 && append != nullptr && !append->entries.empty()) {
        last = append->entries.back().position.sequence.value;
      }
      return false;
    };
    rig_.node(3).is_stalled = true;
    write(30);
    rig_.drops = {};
    rig_.node(3).is_stalled = false;
    rig_.run(300);
    return last - before;
  };
  const std::uint64_t usual = received_by_third();
  rig_.node(1).busy.on_reported_save_time(3, base::Millis(300), rig_.now());
  EXPECT_GT(received_by_third(), 3 * usual);
}

TEST_F(LogBacklog, TheLeaderKeepsNothingForASilentFollower) {
  rig_.isolate(3);
  write(30);
  rig_.run(6'000);
  rig_.drops = {};
  rig_.run(1'000);
  EXPECT_TRUE(rig_.node(3).is_copying);
}

TEST_F(LogBacklog, AFollowerPausesOnceTheLimitHasEndedTwoCopies) {
  for (int copy = 0; copy < 2; ++copy) {
    write_past_third(70);
    EXPECT_TRUE(rig_.node(3).is_copying);
    EXPECT_FALSE(is_outrun());
  }
  write_past_third(70);
  EXPECT_TRUE(is_outrun());
  EXPECT_FALSE(rig_.node(3).is_copying);
  write(50);
  EXPECT_TRUE(rig_.node(3).is_copying);
  rig_.node(3).finish_copy();
  rig_.run(300);
  EXPECT_TRUE(rig_.replica(3).is_up_to_date());
  EXPECT_FALSE(is_outrun());
}

TEST_F(LogBacklog, ACompleteCopyMakesTheFollowerForgetOneThatTheLimitHasEnded) {
  for (int outage = 0; outage < 2; ++outage) {
    write_past_third(70);
    write_past_third(70);
    EXPECT_FALSE(is_outrun());
    ASSERT_TRUE(rig_.node(3).is_copying);
    rig_.node(3).finish_copy();
    rig_.run(300);
    ASSERT_TRUE(rig_.replica(3).is_up_to_date());
  }
  EXPECT_EQ(rig_.node(3).copy_causes, std::vector(2, CopyCause::Behind));
}

TEST_F(LogBacklog, ThePauseEndsWhenTheWritesStop) {
  for (int copy = 0; copy < 8; ++copy) {
    write_past_third(70);
  }
  ASSERT_FALSE(rig_.node(3).is_copying);
  rig_.run(600);
  EXPECT_TRUE(rig_.node(3).is_copying);
}

TEST_F(LogBacklog, CommitsWaitForACopyingFollowerOnlyWithoutTheOtherOne) {
  write_past_third(70);
  ASSERT_TRUE(rig_.node(3).is_copying);
  EXPECT_FALSE(rig_.replica(1).on_fetch(3, {}));
  EXPECT_TRUE(rig_.replica(1).on_fetch(2, {}));
  rig_.isolate(2);
  rig_.run(500);
  EXPECT_TRUE(rig_.replica(1).on_fetch(3, {}));
}

TEST_F(LogBacklog, ACopyingFollowerCannotReplaceTheLeaderThatItFetchesFrom) {
  write_past_third(70);
  ASSERT_TRUE(rig_.node(3).is_copying);
  const auto fetch = std::make_shared<base::SteadyTime>(rig_.now());
  rig_.replica(1).on_fetch(3, fetch);
  EXPECT_TRUE(rig_.replica(1).is_indispensable());
}

TEST_F(LogBacklog, CommitsWaitForFollowersThatAllFetchTheSameKey) {
  rig_.node(3).is_stalled = true;
  write(2);
  EXPECT_FALSE(rig_.replica(1).on_fetch(3, {}));
  rig_.node(3).is_stalled = false;
  rig_.run();
  rig_.node(2).is_stalled = rig_.node(3).is_stalled = true;
  write(1);
  EXPECT_TRUE(rig_.replica(1).on_fetch(2, {}));
  EXPECT_TRUE(rig_.replica(1).on_fetch(3, {}));
}

}  // namespace
}  // namespace kvferry::convergence::log::backlog_test
