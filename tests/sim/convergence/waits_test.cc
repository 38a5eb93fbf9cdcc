// What requests wait for, and how many entries they take. All times are simulated.
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::waits_test {
namespace {

using base::Millis;
using Kind = Command::Kind;
using Request = Clients::Request;

/// Long enough for any exchange of messages that is not held up.
constexpr Millis kMoment{50};

class RequestWaits : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  void TearDown() override { EXPECT_EQ(stage_.finish(), ""); }

  /// Lets the leader execute a write that it cannot commit.
  void leave_uncommitted(Kind kind, std::string_view keys) {
    stage_.drops = [](const Sent& sent) {
      return sent.is<log::Append>() && !sent.as<log::Append>()->entries.empty();
    };
    stage_.send(0, kind, keys);
    stage_.run_for(kMoment);
  }
  bool is_answered(const Request& request) {
    stage_.run_for(kMoment);
    return request.has_succeeded();
  }
  const Request& block(MemberIndex seat) {
    const Request* const waiter = stage_.simulation.clients().block(
        stage_.node(seat), {.kind = Kind::Pop, .keys = {LogStage::key('a')}},
        ring::Consistency::DcQuorum);
    stage_.run_for(kMoment);
    return *waiter;
  }
  std::uint64_t entries() { return stage_.report(0).counters.prepares; }

  LogStage stage_{GetParam(), real_layout()};
};

TEST_P(RequestWaits, AReadWaitsOnlyForTheEntriesThatWroteItsKeys) {
  leave_uncommitted(Kind::Set, "a");
  EXPECT_TRUE(is_answered(stage_.send(0, Kind::Get, "b")));
  EXPECT_TRUE(is_answered(stage_.send(1, Kind::Get, "bd")));
  EXPECT_FALSE(is_answered(stage_.send(1, Kind::Get, "ba")));
}

TEST_P(RequestWaits, AWatchWaitsOnlyForTheEntriesThatWroteItsKeys) {
  const auto watch = [this](char key) {
    return stage_.simulation.clients().watch(stage_.node(1), {LogStage::key(key)},
                                             ring::Consistency::DcQuorum);
  };
  leave_uncommitted(Kind::Set, "a");
  EXPECT_TRUE(is_answered(*watch('b')));
  EXPECT_FALSE(is_answered(*watch('a')));
}

TEST_P(RequestWaits, EveryReadWaitsForAnOpaqueEffect) {
  leave_uncommitted(Kind::AppendOpaque, "a");
  EXPECT_FALSE(is_answered(stage_.send(1, Kind::Get, "b")));
}

TEST_P(RequestWaits, AWriteWaitsForTheLeadersAndTheFollowersFsyncAtOnce) {
  StoreServer& server = stage_.node(0).server;
  server.sync_time = 6 * kMoment;
  const Request& write = stage_.send(1, Kind::Set);
  EXPECT_FALSE(is_answered(write));
  EXPECT_TRUE(stage_.stored(1).is_present());
  EXPECT_FALSE(stage_.stored(0).is_present());

  // From here on, only the end of the leader's fsync can bring the answer.
  stage_.drops = [](const Sent& sent) {
    return sent.is<log::Answer>() || sent.is<log::Heartbeat>();
  };
  stage_.await("the fsync", [this] { return stage_.stored(0).is_present(); });
  EXPECT_TRUE(is_answered(write));
  server.sync_time = {};
}

TEST_P(RequestWaits, AJobTakesNoEntryForTheWaitOfItsWorker) {
  const Request* waiter = &block(1);
  const std::uint64_t before = entries();
  constexpr std::uint64_t kJobs = 5;
  for (std::uint64_t job = 0; job < kJobs; ++job) {
    stage_.ask(2, Kind::Append);
    EXPECT_TRUE(is_answered(*waiter));
    waiter = &block(job % 3);
  }
  EXPECT_EQ(entries() - before, 2 * kJobs);
  Clients::end_wait(*waiter);
}

TEST_P(RequestWaits, AWaiterOfTheLeadersNodePopsInTheBatchOfThePush) {
  const Request& waiter = block(0);
  std::vector<std::size_t> batches;
  stage_.drops = [&batches](const Sent& sent) {
    const log::Append* const append = sent.as<log::Append>();
    if (append != nullptr && sent.to == 1 && !append->entries.empty()) {
      batches.push_back(append->entries.size());
    }
    return false;
  };
  stage_.ask(1, Kind::Append);
  EXPECT_TRUE(is_answered(waiter));
  EXPECT_EQ(batches, std::vector<std::size_t>{2});
  stage_.drops = {};
}

TEST_P(RequestWaits, WaitersKeepTheirOrderWhereverTheyAreConnected) {
  std::vector<const Request*> waiters;
  for (const MemberIndex seat : {1U, 0U, 0U, 2U, 0U}) {
    waiters.push_back(&block(seat));
  }
  for (const Request* const waiter : waiters) {
    EXPECT_TRUE(waiter->is_open());
    stage_.ask(0, Kind::Append);
    EXPECT_TRUE(is_answered(*waiter));
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RequestWaits, ::testing::Range<std::uint64_t>(1, 4));

}  // namespace
}  // namespace kvferry::convergence::sim::waits_test
