// An urgent purge costs nothing while it cannot succeed, and its horizon hides no write from the
// log.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "ring/model/codec.h"
#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::purge_limits_test {
namespace {

using base::Millis;
using base::Seconds;
using Kind = Command::Kind;

constexpr Element kLateElement = 999;

/// The simulated stores count no items, so their nodes back off after each sweep, up to its
/// interval.
Layout layout_with_sweeps_every(Millis interval, std::size_t remote_racks = 0) {
  Layout layout = real_layout(3, remote_racks);
  layout.are_stores_nearly_full = true;
  layout.settings.options.sweep_interval = interval;
  layout.settings.repair_timeout = Millis(300);  // A round that has lost a message ends soon.
  return layout;
}

Stamp horizon_of(LogStage& stage, MemberIndex seat) {
  return stage.node(seat).saved_state().value_or(NodeState()).horizon;
}

/// Counts the rounds of seat 0 with seat 1. One a second is usual, and four are urgent.
int count_rounds(LogStage& stage, Seconds time) {
  int rounds = 0;
  stage.hook = [&](const Transmission& message) {
    const bool is_round = message.type == MessageType::Digests && !message.is_reply;
    const bool is_between = message.from == stage.node(0).address.machine &&
                            message.to == stage.node(1).address.machine;
    rounds += is_round && is_between ? 1 : 0;
  };
  stage.run_for(time);
  stage.hook = {};
  return rounds;
}

/// Sends the seat an overwrite just above its saved horizon, once every member's rounds have passed
/// that stamp. Returns the stamp.
Stamp send_late_write(LogStage& stage, MemberIndex seat) {
  const Millis lag = stage.cluster.layout().settings.urgent_horizon_lag + Millis(10);
  const auto lets_horizon_move = [&](const Machine* machine) {
    const Stamp synced = machine->saved_state().value_or(NodeState()).synced;
    return synced.unix_ms() - horizon_of(stage, seat).unix_ms() > lag.count();
  };
  stage.await("a horizon that is about to move", [&] {
    return horizon_of(stage, seat) > stage.stored(seat).version.stamp &&
           std::ranges::all_of(stage.cluster.members(), lets_horizon_move);
  });
  const Command command{.kind = Kind::Set, .keys = {LogStage::key('a')}, .element = kLateElement};
  const Put put{.stamp = Stamp::at(horizon_of(stage, seat).unix_ms() + 1),
                .key = LogStage::key('a'),
                .command = encode(command)};
  stage.node(seat).engine()->on_request(MessageType::Put,
                                        encode(Envelope{stage.node(2).id}) + encode(put),
                                        [](std::string_view /*reply*/) {});
  return put.stamp;
}

/// Lets an overwrite reach one seat just before the horizon passes it, and hides it from all
/// rounds.
void deliver_late_write(LogStage& stage, MemberIndex seat) {
  constexpr int kTriesMax = 50;
  stage.ask(0, Kind::Append);
  stage.run_for(Millis(500));
  stage.hook = [](Transmission& message) {
    message.is_dropped |= message.type == MessageType::List && !message.is_reply;
  };
  // The horizon in memory may have moved already, and the seat then ignores the write.
  Stamp stamp;
  for (int tries = 0; tries < kTriesMax && stage.stored(seat).version.stamp != stamp; ++tries) {
    stamp = send_late_write(stage, seat);
    stage.run_for(Millis(20));
  }
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.stored(seat).content.elements, Elements{kLateElement});
  EXPECT_GT(horizon_of(stage, seat), stamp);
}

class PurgeLimits : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, PurgeLimits, ::testing::Values(1U, 2U, 3U));

TEST_P(PurgeLimits, RoundsKeepTheirUsualPaceWhileAMemberIsAway) {
  LogStage stage(GetParam(), layout_with_sweeps_every(Millis(500)));
  stage.cluster.kill(stage.node(2));
  EXPECT_LT(count_rounds(stage, Seconds(10)), 15);
}

TEST_P(PurgeLimits, SweepsThatRemoveNothingBackOff) {
  LogStage stage(GetParam(), layout_with_sweeps_every(Seconds(300)));
  stage.run_for(Seconds(50));
  EXPECT_LT(count_rounds(stage, Seconds(20)), 40);
}

TEST_P(PurgeLimits, TheHorizonPassesOnlyWhatEachMemberHasSaved) {
  LogStage stage(GetParam(), layout_with_sweeps_every(Millis(500)));
  const Stamp saved = stage.node(2).saved_state().value_or(NodeState()).synced;
  stage.hook = [&](Transmission& message) {
    Decoder decoder(message.payload);
    Envelope envelope;
    Status status;
    if (message.type == MessageType::Status && message.from == stage.node(2).address.machine &&
        decoder.get(envelope) && decoder.get(status) && status.integrity) {
      status.integrity->saved_synced = saved;
      message.payload = encode(envelope) + encode(status);
    }
  };
  stage.run_for(Seconds(10));
  EXPECT_LE(horizon_of(stage, 0), saved);
}

TEST_P(PurgeLimits, AFollowerStillChecksAKeyWithALateUnorderedWrite) {
  LogStage stage(GetParam(), layout_with_sweeps_every(Millis(500)));
  deliver_late_write(stage, 1);
  stage.ask(1, Kind::Append);
  EXPECT_EQ(stage.stored(1).content, stage.stored(0).content);
}

TEST_P(PurgeLimits, AnUpdateStillBuildsOnALateWriteOfItsDatacenter) {
  LogStage stage(GetParam(), layout_with_sweeps_every(Millis(500), 1));
  deliver_late_write(stage, 3);
  const Clients::Request& update = stage.ask(3, Kind::Append);
  EXPECT_EQ(stage.stored(0).content.elements, (Elements{kLateElement, update.command.element}));
}

}  // namespace
}  // namespace kvferry::convergence::sim::purge_limits_test
