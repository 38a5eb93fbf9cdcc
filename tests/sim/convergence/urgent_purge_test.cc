// Stores that are nearly full lose their tombstones within seconds. Nothing that relies on a
// tombstone goes wrong for that.
#include <algorithm>
#include <string>

#include <gtest/gtest.h>

#include "ring/model/codec.h"
#include "ring/model/node_status.h"
#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::urgent_purge_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

/// It is longer than an urgent purge takes, and shorter than the timeout of a request.
constexpr Millis kDelay{4'500};

Layout crowded_layout(std::size_t remote_racks = 0, Safeguard removed = Safeguard::None) {
  Layout layout = real_layout(3, remote_racks);
  layout.are_stores_nearly_full = true;
  layout.settings.removed_for_test = removed;
  // The simulated stores count no items, so their nodes would back off from useless sweeps.
  layout.settings.options.sweep_interval = Millis(500);
  return layout;
}

bool is_purged(LogStage& stage) {
  return std::ranges::all_of(stage.cluster.members(), [&](const Machine* machine) {
    return machine->server.find(LogStage::key('a'), stage.run.unix_ms()) == Entry{};
  });
}

void await_purge(LogStage& stage) {
  stage.await("the purge", [&] { return is_purged(stage); });
}

void delay_once(Transmission& message, bool& has_delayed) {
  if (!std::exchange(has_delayed, true)) {
    message.delay = kDelay;
  }
}

/// The remote seat overwrites the key, which reaches one voter only after a deletion was purged.
bool is_revived_by_late_write(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, crowded_layout(1, removed));
  bool has_delayed = false;
  stage.hook = [&](Transmission& message) {
    if (message.type == MessageType::Put && message.to == stage.node(2).address.machine) {
      delay_once(message, has_delayed);
    }
  };
  stage.ask(3, Kind::Set);
  stage.run_for(Millis(100));
  stage.ask(0, Kind::Delete);
  await_purge(stage);
  stage.run_for(kDelay);
  return stage.stored(2).is_present() || !stage.finish().empty();
}

/// A quorum read gets the old value from a replica that lags, and the other replies much later.
bool is_revived_by_slow_read(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, crowded_layout(3, removed));
  stage.ask(3, Kind::Append);
  stage.run_for(Millis(100));
  stage.isolate(3);
  stage.ask(4, Kind::Take);
  stage.hook = [](Transmission& message) {
    message.delay = message.type == MessageType::Read && !message.is_reply ? kDelay : message.delay;
  };
  const Clients::Request& read = stage.send(3, Kind::Get);
  stage.run_for(Millis(20));
  stage.hook = {};
  stage.rejoin(3);
  await_purge(stage);
  EXPECT_FALSE(read.outcome.has_value());
  stage.await("the reply", [&] { return read.outcome.has_value(); });
  EXPECT_TRUE(read.has_succeeded());
  return read.reply != stage.ask(0, Kind::Get).reply;
}

/// A voter follows a hint, and receives the value only after it has purged a later deletion.
bool is_revived_by_slow_pull(std::uint64_t seed, Safeguard removed) {
  LogStage stage(seed, crowded_layout(1, removed));
  stage.hook = [&](Transmission& message) {
    message.is_dropped |=
        message.type == MessageType::Put && message.to == stage.node(2).address.machine;
  };
  stage.ask(3, Kind::Set);
  stage.node(3).server.limits.next_load_time = kDelay;
  const Hint hint{.records = {{LogStage::key('a'), stage.stored(3).version}}};
  stage.node(2).engine()->on_request(MessageType::Hint,
                                     encode(Envelope{stage.node(3).id}) + encode(hint),
                                     [](std::string_view /*reply*/) {});
  stage.await("the fetch", [&] { return stage.node(3).server.limits.next_load_time == Millis(0); });
  stage.run_for(Millis(5));
  stage.ask(0, Kind::Delete);
  await_purge(stage);
  stage.run_for(kDelay);
  return stage.stored(2).is_present() || !stage.finish().empty();
}

class UrgentPurge : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(UrgentPurge, HappensOnlyIfAStoreNeedsIt) {
  for (const bool is_nearly_full : {false, true}) {
    LogStage stage(GetParam(), real_layout());
    stage.ask(0, Kind::Set);
    stage.ask(0, Kind::Delete);
    stage.node(1).server.limits.is_nearly_full = is_nearly_full;
    stage.node(1).process->store().disconnect();
    stage.run_for(Millis(5'000));
    EXPECT_EQ(is_purged(stage), is_nearly_full);
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(UrgentPurge, WaitsForAMemberThatIsAwayAndLeavesItsStoreIntact) {
  LogStage stage(GetParam(), crowded_layout());
  stage.ask(0, Kind::Set);
  const Stamp incarnation = stage.node(2).saved_state().value().incarnation;
  stage.cluster.kill(stage.node(2));
  stage.ask(0, Kind::Delete);
  stage.run_for(Millis(10'000));
  EXPECT_FALSE(stage.stored(0).version.is_zero());
  stage.cluster.start(stage.node(2));
  await_purge(stage);
  EXPECT_EQ(stage.node(2).saved_state().value().incarnation, incarnation);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(UrgentPurge, HidesNoChangeFromAWatchAlsoUnderAnotherLeader) {
  for (const MemberIndex leader : {0U, 1U}) {
    LogStage stage(GetParam(), crowded_layout());
    Clients& clients = stage.simulation.clients();
    const auto level = ring::Consistency::DcQuorum;
    const Clients::Request* const watch = clients.watch(stage.node(2), {LogStage::key('a')}, level);
    stage.await("the watch", [&] { return watch->outcome.has_value(); });
    stage.ask(0, Kind::Set);
    stage.ask(0, Kind::Delete);
    await_purge(stage);
    if (leader != 0) {
      stage.isolate(0);
      stage.elect(leader);
    }
    const Clients::Request* const transaction = clients.transact(
        stage.node(2), {{.kind = Kind::Set, .keys = {LogStage::key('b')}}}, level, watch);
    stage.await("the transaction", [&] { return transaction->outcome.has_value(); });
    EXPECT_TRUE(transaction->is_rejected);
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(UrgentPurge, LetsNoSnapshotReviveAKey) {
  LogStage stage(GetParam(), crowded_layout());
  stage.ask(2, Kind::Set);
  const StoreImage snapshot = stage.node(2).server.image;
  stage.ask(0, Kind::Delete);
  await_purge(stage);
  stage.cluster.restart_store(stage.node(2), snapshot);
  ASSERT_TRUE(stage.stored(2).is_present());
  stage.run_for(Millis(500));
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(is_purged(stage));
}

TEST_P(UrgentPurge, LetsNoLateUnorderedWriteReviveAKey) {
  EXPECT_FALSE(is_revived_by_late_write(GetParam(), Safeguard::None));
  EXPECT_TRUE(is_revived_by_late_write(GetParam(), Safeguard::Horizon));
}

TEST_P(UrgentPurge, LetsNoSlowReadReturnADeletedValue) {
  EXPECT_FALSE(is_revived_by_slow_read(GetParam(), Safeguard::None));
  EXPECT_TRUE(is_revived_by_slow_read(GetParam(), Safeguard::PurgeDelay));
}

TEST_P(UrgentPurge, LetsNoSlowPullReviveAKey) {
  EXPECT_FALSE(is_revived_by_slow_pull(GetParam(), Safeguard::None));
  EXPECT_TRUE(is_revived_by_slow_pull(GetParam(), Safeguard::PurgeDelay));
}

TEST_P(UrgentPurge, DoesNotShortenTheWaitOfAFailoverForUnorderedWrites) {
  LogStage stage(GetParam(), crowded_layout(3));
  stage.cluster.ordering_datacenter.reset();
  const base::SteadyTime start = stage.run.now();
  base::SteadyTime last_awaited = start;
  stage.hook = [&](const Transmission& message) {
    Decoder decoder(message.payload);
    Envelope envelope;
    Status status;
    if (message.type == MessageType::Status && message.from == stage.node(3).address.machine &&
        decoder.get(envelope) && decoder.get(status)) {
      const NodeStatus sent = from_wire(std::move(status));
      last_awaited =
          sent.log && sent.log->failover.awaits_unordered ? stage.run.now() : last_awaited;
    }
  };
  ASSERT_TRUE(stage.node(3).engine()->command({OperatorCommand::Kind::Failover, "dc1"}));
  const Millis timeout = stage.cluster.layout().settings.local_timeout;
  while (stage.run.now() < start + (2 * timeout) && !stage.run.has_failed()) {
    stage.ask(3, Kind::Delete);  // Its tombstone keeps the purge urgent.
    stage.run_for(Millis(100));
  }
  EXPECT_GE(last_awaited - start, timeout - stage.cluster.layout().settings.status_interval);
  EXPECT_EQ(stage.finish(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, UrgentPurge, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::urgent_purge_test
