// What a replica does while it is withdrawn, and when and from where it refills itself.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "ring/model/codec.h"
#include "tests/sim/convergence/doubt_stage.h"

namespace kvferry::convergence::sim::doubt_stages_test {
namespace {

using base::Millis;
using base::Seconds;
using Kind = Command::Kind;

/// Returns nothing for a refusal.
template <typename Body>
std::optional<Body> body_of(const Transmission& message) {
  Decoder decoder(message.payload);
  Envelope envelope;
  Body body;
  return decoder.get(envelope) && decoder.get(body) ? std::optional(std::move(body)) : std::nullopt;
}

/// Damages one value, which leaves the store open.
void damage_value(DoubtStage& stage, MemberIndex seat, char name) {
  stage.node(seat).server.unreadable_key = DoubtStage::key(name);
  stage.node(seat).process->store().verify();
}

class Withdrawn : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, Withdrawn, ::testing::Range(std::uint64_t{1}, std::uint64_t{4}));

TEST_P(Withdrawn, ItAnswersNoSurveyAndClaimsNoKeys) {
  DoubtStage stage(GetParam());
  stage.drops = [](const Sent& sent) { return sent.is<log::VoteRequest>(); };
  stage.flicker({0});
  const std::size_t doubting = stage.node(0).address.machine;
  unsigned surveys = 0;
  unsigned statuses = 0;
  stage.hook = [&](const Transmission& message) {
    if (message.from == doubting && message.type == MessageType::Survey) {
      ++surveys;
      EXPECT_TRUE(message.is_reply && !body_of<SurveyReply>(message));
    } else if (message.from == doubting && message.type == MessageType::Status) {
      ++statuses;
      EXPECT_TRUE(body_of<Status>(message).value_or(Status()).state.complete.empty());
    }
  };
  stage.await("a survey and a status", [&] { return surveys != 0 && statuses != 0; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Withdrawn, ItAbstainsFromAReadThatOverlapsTheStepAndRefusesTheNext) {
  constexpr Millis kTransit{10};
  DoubtStage stage(GetParam(), real_layout(3, 3));
  const std::size_t doubting = stage.node(3).address.machine;
  bool has_stepped = false;
  std::optional<ReadReply> reply;
  stage.hook = [&](Transmission& message) {
    if (message.type == MessageType::Read && message.from == doubting) {
      reply = body_of<ReadReply>(message);
    } else if (message.type == MessageType::Read && message.to == doubting &&
               !std::exchange(has_stepped, true)) {
      message.delay = kTransit;
      stage.run.world().after(kTransit + base::Micros(1),
                              [&] { step_clock(stage.run, stage.node(3), kHourMs); });
    }
  };
  stage.ask(4, Kind::Get);
  stage.run_for(Millis(100));
  EXPECT_FALSE(reply.value_or(ReadReply()).vote.is_granted());
  reply.emplace();
  stage.ask(4, Kind::Get);
  stage.run_for(Millis(100));
  EXPECT_FALSE(reply.has_value());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Withdrawn, AStepOfOnlyTheStoresClockIsAReason) {
  DoubtStage stage(GetParam());
  for (const std::int64_t step_ms : {kHourMs, -kHourMs}) {
    stage.node(0).server.clock_offset_ms += step_ms;
    stage.node(0).process->store().measure();
    stage.run_for(Millis(1'500));
  }
  stage.await("the refill", [&] { return stage.refills(0) == 1; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Withdrawn, ItKeepsItsDoubtIfTheStoreRestartsWithAnEarlierState) {
  DoubtStage stage(GetParam());
  const std::string earlier = stage.node(1).server.image.state;
  stage.cluster.kill(stage.node(2));
  stage.run_for(Seconds(1));
  damage_value(stage, 1, 'c');
  stage.run_for(Seconds(1));
  StoreImage image = stage.node(1).server.image;
  image.state = earlier;
  stage.cluster.restart_store(stage.node(1), std::move(image));
  stage.run_for(Seconds(1));
  EXPECT_TRUE(stage.reports(1, "its stored data is damaged"));
  EXPECT_EQ(stage.finish(), "");
}

class Refilling : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, Refilling, ::testing::Range(std::uint64_t{1}, std::uint64_t{4}));

TEST_P(Refilling, TwoReplicasThatFindDamageTogetherNeverBothGiveUpTheirData) {
  DoubtStage stage(GetParam());
  damage_value(stage, 1, 'a');
  damage_value(stage, 2, 'd');
  stage.await("both refills", [&] {
    EXPECT_FALSE(stage.node(1).server.set_aside && stage.node(2).server.set_aside);
    return stage.refills(1) == 1 && stage.refills(2) == 1;
  });
  stage.await_trust();
  EXPECT_EQ(stage.refills(0), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Refilling, WaitsUntilTheOnlyIntactReplicaHasTheUnorderedWrites) {
  Layout layout = real_layout(3, 1);
  layout.settings.repair_timeout = Seconds(1);
  DoubtStage stage(GetParam(), layout);
  const std::size_t intact = stage.node(0).address.machine;
  stage.hook = [intact](Transmission& message) {
    const bool brings_write = (message.type == MessageType::Put && message.to == intact) ||
                              (message.type == MessageType::Fetch && message.from == intact);
    message.is_dropped |= brings_write && !message.is_reply;
  };
  stage.ask(3, Kind::Set, "b");
  stage.run_for(Seconds(2));
  damage_value(stage, 1, 'a');
  damage_value(stage, 2, 'd');
  stage.run_for(Seconds(5));
  EXPECT_EQ(stage.refills(1) + stage.refills(2), 0U);
  stage.hook = {};
  stage.await_trust();
  EXPECT_TRUE(stage.stored(0, 'b').is_present());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Refilling, WaitsUntilANewOwnerHasItsKeysButNotForAHandoverThatDamageStops) {
  DoubtStage stage(GetParam());
  Machine& newcomer = stage.cluster.add_machine(0, stage.node(1).node.rack);
  const std::size_t slow = newcomer.address.machine;
  stage.hook = [slow](Transmission& message) {
    message.is_dropped |=
        message.type == MessageType::Digests && !message.is_reply && message.from == slow;
  };
  stage.cluster.start(newcomer);
  for (Machine* const machine : stage.cluster.members()) {
    stage.cluster.announce(*machine);
  }
  stage.await("the new owner",
              [&] { return !stage.node(1).saved_state().value_or(NodeState()).outgoing.empty(); });
  stage.run_for(Seconds(3));
  damage_value(stage, 1, 'c');
  stage.run_for(Seconds(5));
  EXPECT_EQ(stage.refills(1), 0U);
  EXPECT_TRUE(stage.reports(1, "until it has handed its keys over"));

  damage_blocks(stage.run, stage.node(1), {});
  stage.hook = {};
  stage.cluster.kill(newcomer);  // It would wait for the replies to its dropped requests.
  stage.cluster.start(newcomer);
  stage.await("the refill", [&] { return stage.refills(1) == 1; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Refilling, AForcedOneCollectsTheKeysFromDamagedSourcesAndKeepsTheOldFiles) {
  for (const auto& [first, second] : {std::pair('a', 'd'), std::pair('d', 'a')}) {
    DoubtStage stage(GetParam());
    damage_value(stage, 0, 'c');
    damage_value(stage, 1, first);
    damage_value(stage, 2, second);
    stage.run_for(Seconds(5));
    EXPECT_EQ(stage.refills(0) + stage.refills(1) + stage.refills(2), 0U);
    EXPECT_TRUE(stage.force(0));
    stage.await_trust();
    EXPECT_TRUE(stage.node(0).server.set_aside.has_value());
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(Refilling, NeverBeginsOnOneOfTwoReplicasWhileTheOtherCopies) {
  DoubtStage stage(GetParam(), real_layout(2));
  stage.drops = [](const Sent& sent) { return sent.is<log::PositionReply>(); };
  stage.cluster.restart_store(stage.node(1), stage.node(1).server.image);
  stage.run_for(Seconds(3));
  damage_value(stage, 0, 'c');
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.refills(0), 0U);
  EXPECT_TRUE(stage.reports(0, "it keeps its data"));
}

TEST_P(Refilling, NeverBeginsWhileTheOnlyOtherReplicaDoubtsItsClock) {
  DoubtStage stage(GetParam(), real_layout(2));
  stage.flicker({1});
  damage_value(stage, 0, 'c');
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.refills(0) + stage.refills(1), 0U);
  EXPECT_TRUE(stage.reports(0, "`kvferry ring force`"));
}

TEST_P(Refilling, EndsOnlyWhenTheReplicaIsUpToDate) {
  DoubtStage stage(GetParam());
  stage.drops = [](const Sent& sent) { return sent.is<log::PositionReply>(); };
  damage_value(stage, 1, 'a');
  stage.run_for(Seconds(5));
  EXPECT_EQ(stage.stored(1), stage.value);
  EXPECT_TRUE(stage.reports(1, "it is refilling itself"));
  EXPECT_TRUE(stage.node(1).server.set_aside.has_value());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Refilling, ErasesAStrayKeyBeforeTheHorizonHasMoved) {
  Layout layout = real_layout();
  layout.settings.options.repair_interval = Seconds(3'600);
  layout.settings.horizon_lag = Millis(2 * kStartUnixMs);
  DoubtStage stage(GetParam(), layout);
  stage.flicker({1});
  stage.node(1).server.image.entries[DoubtStage::key('b')] = {.expiry = kPersistent,
                                                              .content = stage.value.content};
  stage.await_trust();
  EXPECT_TRUE(stage.node(1).saved_state().value_or(NodeState()).horizon.is_zero());
  EXPECT_FALSE(stage.stored(1, 'b').is_present());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Refilling, AnotherRecoveryTakesNoValueForADeletedKeyFromASourceInDoubt) {
  DoubtStage stage(GetParam());
  stage.ask(0, Kind::Delete, "d");
  stage.run_for(Millis(100));
  stage.flicker({1});
  Entry& entry = stage.node(1).server.image.entries[DoubtStage::key('d')];
  entry = {.version = entry.version, .expiry = kPersistent, .content = stage.value.content};
  stage.cluster.restart_store(stage.node(2), stage.node(2).server.image);
  stage.await_trust();
  EXPECT_FALSE(stage.stored(1, 'd').is_present() || stage.stored(2, 'd').is_present());
  EXPECT_EQ(stage.finish(), "");
}

}  // namespace
}  // namespace kvferry::convergence::sim::doubt_stages_test
