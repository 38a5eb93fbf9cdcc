// Transactions, WATCH and blocking commands in chosen situations. All times are simulated.
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::compound_test {
namespace {

using base::Millis;
using Kind = Command::Kind;
using Request = Clients::Request;

constexpr ring::Consistency kLevel = ring::Consistency::DcQuorum;

class CompoundRequests : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  explicit CompoundRequests(std::size_t racks = 3) : stage_(GetParam(), layout(racks)) {}

  static Layout layout(std::size_t racks) {
    Layout layout = real_layout(racks);
    layout.settings.options.sweep_interval = Millis(1'000);
    layout.settings.horizon_lag = Millis(2'000);
    layout.settings.purge_delay = Millis(2'000);
    return layout;
  }

  void TearDown() override { EXPECT_EQ(stage_.finish(), violation_); }

  const Request& answered(const Request* request) {
    stage_.await("an answer", [request] { return request->outcome.has_value(); });
    return *request;
  }
  const Request& watch(char key = 'a') {
    return answered(clients_.watch(stage_.node(2), {LogStage::key(key)}, kLevel));
  }
  bool commits(const Request& watched) {
    const Command part{.kind = Kind::Append, .keys = {LogStage::key('b')}};
    const Request& transaction =
        answered(clients_.transact(stage_.node(2), {part}, kLevel, &watched));
    EXPECT_EQ(transaction.outcome, Outcome::Done);
    return transaction.has_succeeded();
  }
  const Request* block(MemberIndex seat, Kind kind = Kind::Pop) {
    const Request* const waiter =
        clients_.block(stage_.node(seat), {.kind = kind, .keys = {LogStage::key('a')}}, kLevel);
    stage_.run_for(Millis(50));
    return waiter;
  }
  void replace_leader() {
    stage_.cluster.kill(stage_.node(0));
    stage_.run_for(Millis(1'000));
  }

  LogStage stage_;
  Clients& clients_ = stage_.simulation.clients();
  Request forged_;
  std::string violation_;
};

TEST_P(CompoundRequests, TheSimulationNoticesAMissedChange) {
  forged_ = watch();
  stage_.ask(1, Kind::Set);
  forged_.reply = watch().reply;
  EXPECT_TRUE(commits(forged_));
  violation_ = "<transaction {0}b 8> has run although <set {0}a 5> came after its <watch {0}a 4>";
}

TEST_P(CompoundRequests, AWatchOutlastsItsLeader) {
  const Request& changed = watch('a');
  const Request& unchanged = watch('d');
  stage_.ask(1, Kind::Append);
  replace_leader();
  EXPECT_FALSE(commits(changed));
  EXPECT_TRUE(commits(unchanged));
}

TEST_P(CompoundRequests, AWatchNoticesAKeyThatWasCreatedDeletedAndPurged) {
  const Request& watched = watch();
  stage_.ask(1, Kind::Set);
  stage_.ask(1, Kind::Delete);
  EXPECT_FALSE(commits(watched));
  stage_.simulation.await_purge();
  EXPECT_FALSE(commits(watched));
  EXPECT_TRUE(commits(watch()));
}

TEST_P(CompoundRequests, AWatchNoticesAKeyThatWasCreatedAndFlushed) {
  const Request& watched = watch();
  stage_.ask(1, Kind::Set);
  answered(clients_.flush(stage_.node(1)));
  stage_.simulation.await_serving();
  EXPECT_FALSE(commits(watched));
}

TEST_P(CompoundRequests, AWatchNoticesAnExpiry) {
  answered(clients_.send(stage_.node(1),
                         {.kind = Kind::Set,
                          .keys = {LogStage::key(kVolatileMark)},
                          .expiry = stage_.run.unix_ms() + kTimeToLiveMax.count()},
                         kLevel));
  const Request& watched = watch(kVolatileMark);
  EXPECT_TRUE(commits(watched));
  stage_.run_for(kTimeToLiveMax);
  EXPECT_FALSE(commits(watched));
}

TEST_P(CompoundRequests, WaitersKeepTheirOrderThroughAChangeOfLeader) {
  const std::vector<const Request*> waiters = {block(2), block(1), block(2), block(1)};
  for (const Request* const waiter : waiters) {
    EXPECT_TRUE(waiter->is_open());
    stage_.ask(1, Kind::Append);
    EXPECT_TRUE(answered(waiter).has_succeeded());
    if (waiter == waiters.front()) {
      replace_leader();
    }
  }
}

TEST_P(CompoundRequests, WaitersThatHaveGoneTakeNoElement) {
  const Request* const ended = block(1);
  block(2);
  const Request* const last = block(1);
  Clients::end_wait(*ended);
  EXPECT_EQ(answered(ended).reply, kMissReply);
  stage_.cluster.kill(stage_.node(2), false);
  stage_.ask(0, Kind::Append);
  EXPECT_TRUE(answered(last).has_succeeded());
}

TEST_P(CompoundRequests, AnAbandonedAttemptDoesNotReachTheNextLeader) {
  stage_.ask(1, Kind::Append);
  stage_.cluster.kill(stage_.node(0), false);
  const Request* const gone = block(1);
  Clients::abandon(*gone);
  stage_.run_for(Millis(2'000));
  EXPECT_FALSE(answered(gone).has_succeeded());
  EXPECT_TRUE(answered(block(2)).has_succeeded());
}

TEST_P(CompoundRequests, TheLeaderDropsAnAbandonedAttemptThatItHolds) {
  block(2);
  stage_.cluster.kill(stage_.node(2), false);
  stage_.ask(0, Kind::Append);
  const Request* const gone = block(1);  // The dead node's waiter still has its turn.
  ASSERT_TRUE(gone->is_open());
  Clients::abandon(*gone);
  stage_.run_for(Millis(1'000));
  EXPECT_FALSE(answered(gone).has_succeeded());
  EXPECT_TRUE(answered(block(1)).has_succeeded());
}

TEST_P(CompoundRequests, WaitingCostsNothingAndOneElementServesAllReaders) {
  const std::vector<const Request*> readers = {block(0, Kind::Peek), block(1, Kind::Peek)};
  const std::uint64_t executions = stage_.cluster.ledger().execution_count;
  stage_.run_for(Millis(5'000));
  EXPECT_EQ(stage_.cluster.ledger().execution_count, executions);
  const Request& push = stage_.ask(2, Kind::Append);
  for (const Request* const reader : readers) {
    EXPECT_EQ(answered(reader).reply, push.reply);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, CompoundRequests, ::testing::Values(1U, 2U, 3U));

/// No member can connect to the last of five nodes, which therefore forwards to the first.
class ForwardedAttempts : public CompoundRequests {
 protected:
  static constexpr MemberIndex kForwarder = 4;

  ForwardedAttempts() : CompoundRequests(kForwarder + 1) {
    stage_.cluster.kill(stage_.node(kForwarder));
    stage_.run_for(
        Millis(50));  // The members lose their links, or the new process looks like a twin.
    change_connections(&Fabric::block);
    stage_.cluster.start(stage_.node(kForwarder));
    stage_.run_for(Millis(3'000));
    stage_.hook = [this](const Transmission& message) {
      forwarded_ += message.type == MessageType::Forward && !message.is_reply ? 1 : 0;
    };
  }
  void TearDown() override {
    EXPECT_GT(forwarded_, 0);
    change_connections(&Fabric::unblock);
    CompoundRequests::TearDown();
  }

  void change_connections(decltype(&Fabric::block) change) {
    for (MemberIndex seat = 0; seat < kForwarder; ++seat) {
      (stage_.cluster.fabric().*change)(Fabric::Barrier::Connections,
                                        stage_.node(seat).address.machine,
                                        stage_.node(kForwarder).address.machine);
    }
  }
  /// Pushes an element, and returns a pop for it that the first node holds without a majority.
  const Request* block_without_majority() {
    stage_.ask(1, Kind::Append);
    for (MemberIndex seat = 1; seat < kForwarder; ++seat) {
      stage_.cut(0, seat);
    }
    return block(kForwarder);
  }
  void finish_failover() {
    stage_.elect(1);
    stage_.rejoin(0);
    stage_.run_for(Millis(2'000));
  }

  int forwarded_ = 0;
};

TEST_P(ForwardedAttempts, AWaiterGetsALaterElement) {
  const Request* const waiter = block(kForwarder);
  stage_.run_for(Millis(1'000));
  ASSERT_TRUE(waiter->is_open());
  stage_.ask(1, Kind::Append);
  EXPECT_TRUE(answered(waiter).has_succeeded());
}

TEST_P(ForwardedAttempts, OneWithAClientReachesTheNextLeader) {
  const Request* const waiter = block_without_majority();
  finish_failover();
  EXPECT_TRUE(answered(waiter).has_succeeded());
}

TEST_P(ForwardedAttempts, AnAbandonedOneDoesNotReachTheNextLeader) {
  const Request* const gone = block_without_majority();
  ASSERT_TRUE(gone->is_open());
  Clients::abandon(*gone);
  finish_failover();
  ASSERT_FALSE(answered(gone).has_succeeded());
  EXPECT_TRUE(answered(block(2)).has_succeeded());
}

INSTANTIATE_TEST_SUITE_P(Seeds, ForwardedAttempts, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::compound_test
