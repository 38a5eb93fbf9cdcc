// A replica that distrusts its values passes none on while the others may have every write.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "tests/sim/convergence/doubt_stage.h"

namespace kvferry::convergence::sim::deferring_test {
namespace {

using base::Millis;
using base::Seconds;
using Kind = Command::Kind;

bool is_fetch(const Transmission& message) {
  return message.type == MessageType::Fetch && !message.is_reply;
}

/// Acknowledges a write on the seats `first` and `first + 1`, stops the latter, and returns the
/// value. The third replica of their datacenter is stopped too, and lacks the write.
Entry write_past_third(DoubtStage& stage, MemberIndex first, Kind kind) {
  stage.cluster.kill(stage.node(first + 2));
  stage.ask(first, kind);
  stage.run_for(Millis(20));
  stage.cluster.kill(stage.node(first + 1));
  return stage.stored(first);
}

/// Checks that the ring gets the value back once the stopped replica has returned.
void expect_recovery(DoubtStage& stage, MemberIndex first, const Entry& value) {
  stage.cluster.start(stage.node(first + 1));
  stage.await_trust();
  EXPECT_EQ(stage.finish(), "");
  for (const MemberIndex seat : {first, first + 1, first + 2}) {
    EXPECT_EQ(stage.stored(seat).content, value.content);
  }
}

/// Leaves an unacknowledged write only on the leader, which returns without its tail. Both
/// followers must then copy that key, and their fetches are lost.
void hold_both_followers_in_a_copy(DoubtStage& stage) {
  stage.only_candidate = 0;
  stage.node(1).fetched_at = stage.node(2).fetched_at = std::nullopt;
  stage.isolate(0);
  stage.send(0, Kind::Append);
  stage.await_stored_write(0);
  stage.hook = [](Transmission& message) { message.is_dropped |= is_fetch(message); };
  stage.cluster.kill(stage.node(0));
  stage.cluster.start(stage.node(0));
  stage.rejoin(0);
  stage.await("both copies", [&] { return stage.node(1).fetched_at && stage.node(2).fetched_at; });
}

void expect_refill_with_value(DoubtStage& stage) {
  stage.hook = {};
  stage.only_candidate.reset();
  stage.await("the refill", [&] { return stage.refills(0) == 1; });
  stage.await_trust();
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    EXPECT_EQ(stage.stored(seat), stage.value);
  }
  EXPECT_EQ(stage.finish(), "");
}

class Deferring : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, Deferring, ::testing::Range(std::uint64_t{1}, std::uint64_t{5}));

TEST_P(Deferring, TwoCopyingReplicasGoOnWithoutTheirWrongLeader) {
  DoubtStage stage(GetParam());
  hold_both_followers_in_a_copy(stage);
  stage.flicker({0});
  expect_refill_with_value(stage);
}

TEST_P(Deferring, TwoCopyingReplicasGoOnWithoutALeaderThatCannotReadTheirKey) {
  Layout layout = real_layout();
  layout.settings.repair_timeout = Seconds(1);  // The followers then repeat their lost fetches.
  DoubtStage stage(GetParam(), layout);
  hold_both_followers_in_a_copy(stage);
  stage.node(0).server.unreadable_key = DoubtStage::key('a');
  expect_refill_with_value(stage);
}

TEST_P(Deferring, TheirMergeKeepsAnUnacknowledgedValueThatOneOfThemHasCopied) {
  Layout layout = real_layout();
  layout.settings.repair_timeout = Seconds(1);
  DoubtStage stage(GetParam(), layout);
  hold_both_followers_in_a_copy(stage);
  const Entry unacknowledged = stage.stored(0);
  const std::size_t slow = stage.node(1).address.machine;
  stage.hook = [slow](Transmission& message) {
    message.is_dropped |= is_fetch(message) && message.from == slow;
  };
  stage.drops = [](const Sent& sent) { return sent.is<log::PositionReply>(); };
  stage.await("the copy of one key", [&] { return stage.stored(2) == unacknowledged; });
  stage.flicker({0});
  stage.drops = {};
  stage.value = unacknowledged;
  expect_refill_with_value(stage);
}

TEST_P(Deferring, ALeaderReadsItsClockBeforeItAnswersAFetch) {
  constexpr Millis kTransit{10};
  Layout layout = real_layout();
  layout.settings.repair_timeout = Seconds(1);
  DoubtStage stage(GetParam(), layout);
  hold_both_followers_in_a_copy(stage);
  bool is_fetched = false;
  stage.hook = [&](Transmission& message) {
    if (is_fetch(message) && std::exchange(is_fetched, true)) {
      message.is_dropped = true;
    } else if (is_fetch(message)) {
      message.delay = kTransit;
      stage.run.world().after(kTransit + base::Micros(1),
                              [&] { step_clock(stage.run, stage.node(0), kHourMs); });
    }
  };
  stage.await("the doubt", [&] { return stage.reports(0, "a step of its clock"); });
  expect_refill_with_value(stage);
}

TEST_P(Deferring, AsALastResortItRunsNoRequestBesideAnUndoubtedVoter) {
  DoubtStage stage(GetParam());
  stage.drops = [](const Sent& sent) { return sent.to == 2 && sent.is<log::Append>(); };
  stage.ask(0, Kind::Append);
  stage.flicker({0, 1});
  stage.await("a doubting leader", [&] { return stage.cluster.leader() != nullptr; });
  const Clients::Request& read = stage.send(2, Kind::Get);
  stage.run_for(Seconds(2));
  EXPECT_FALSE(read.has_succeeded());
  stage.drops = {};
  stage.await_trust();
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Deferring, ALaggingReplicaWaitsForTheIntactOneThatHasTheWrite) {
  DoubtStage stage(GetParam());
  const Entry latest = write_past_third(stage, 0, Kind::Append);
  stage.flicker({0});
  const std::size_t doubting = stage.node(0).address.machine;
  stage.hook = [doubting](const Transmission& message) {
    EXPECT_FALSE(message.type == MessageType::Survey && !message.is_reply &&
                 message.from == doubting);
  };
  stage.cluster.start(stage.node(2));
  stage.run_for(Seconds(20));
  stage.hook = {};
  const Clients::Request& read = stage.send(0, Kind::Get);
  stage.await("the answer", [&] { return read.outcome.has_value(); });
  EXPECT_FALSE(read.has_succeeded());
  EXPECT_EQ(stage.stored(2), stage.value);
  for (const MemberIndex seat : {0U, 2U}) {
    EXPECT_NE(stage.report(seat).blocked_by.find(stage.node(1).node.name), std::string::npos);
  }
  expect_recovery(stage, 0, latest);
}

TEST_P(Deferring, ItWarnsAFounderToWhichItsOwnLinkIsDown) {
  DoubtStage stage(GetParam());
  const Entry latest = write_past_third(stage, 0, Kind::Append);
  stage.flicker({0});
  stage.cluster.start(stage.node(2));
  stage.run_for(Seconds(5));
  const std::size_t doubting = stage.node(0).address.machine;
  const std::size_t founder = stage.node(2).address.machine;
  stage.hook = [=](Transmission& message) {
    message.breaks_connection |= message.from == doubting && message.to == founder &&
                                 message.type == MessageType::Status && !message.is_reply;
  };
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.stored(2), stage.value);
  stage.hook = {};
  expect_recovery(stage, 0, latest);
}

TEST_P(Deferring, ForceGivesUpTheAbsentReplica) {
  DoubtStage stage(GetParam());
  write_past_third(stage, 0, Kind::Append);
  stage.flicker({0});
  stage.cluster.start(stage.node(2));
  stage.run_for(Seconds(10));
  stage.node(2).server.has_wrong_data = true;  // The operator accepts that.
  EXPECT_TRUE(stage.force(2));
  EXPECT_TRUE(stage.ask(2, Kind::Set).has_succeeded());
  EXPECT_EQ(stage.cluster.leader(), &stage.node(2));
}

TEST_P(Deferring, AWriteThatTheLeaderHasNotSentDoesNotHoldTheIntactReplicaUp) {
  DoubtStage stage(GetParam());
  stage.cluster.kill(stage.node(2));
  const Clients::Request& write = stage.send(1, Kind::Append);
  stage.await_stored_write(0);
  stage.flicker({0});
  stage.await("the answer", [&] { return write.outcome.has_value(); });
  EXPECT_TRUE(write.has_succeeded());
  EXPECT_EQ(stage.cluster.leader(), &stage.node(1));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Deferring, AFounderGetsNoKeysFromASourceWhoseClockStepsAfterItsPromise) {
  DoubtStage stage(GetParam());
  const Entry latest = write_past_third(stage, 0, Kind::Append);
  stage.drops = [](const Sent& sent) { return sent.is<log::VoteRequest>(); };
  const std::size_t source = stage.node(0).address.machine;
  bool has_stepped = false;
  stage.hook = [&](Transmission& message) {
    message.is_dropped |=
        message.type == MessageType::Survey && !message.is_reply && message.from == source;
    if (is_fetch(message) && !std::exchange(has_stepped, true)) {
      step_clock(stage.run, stage.node(0), kHourMs);
      message.delay = Millis(500);
    }
  };
  stage.run_for(Seconds(2));
  stage.cluster.start(stage.node(2));
  stage.await("the founder's copy", [&] { return has_stepped; });
  stage.run_for(Seconds(10));
  EXPECT_EQ(stage.stored(2), stage.value);
  stage.drops = {};
  stage.hook = {};
  expect_recovery(stage, 0, latest);
}

TEST_P(Deferring, ItConfirmsNoEntryThatHasMissedADroppedKey) {
  DoubtStage stage(GetParam());
  stage.cluster.kill(stage.node(2));
  stage.flicker({1});
  stage.run_for(Seconds(3));
  stage.hook = [](Transmission& message) { message.is_dropped |= is_fetch(message); };
  const Clients::Request& write = stage.send(0, Kind::Append);
  stage.run_for(Seconds(1));
  EXPECT_FALSE(write.has_succeeded());
  stage.cluster.kill(stage.node(0));
  stage.hook = {};
  stage.cluster.start(stage.node(2));
  stage.await("the rollback", [&] { return stage.stored(1) == stage.value; });
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Deferring, AReadOfTheNearestReplicaAsksItLast) {
  DoubtStage stage(GetParam());
  const std::string expected = stage.ask(0, Kind::Get).reply;
  stage.cluster.kill(stage.node(2));
  stage.flicker({0});
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.ask(0, Kind::Get, "a", ring::Consistency::DcOne).reply, expected);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Deferring, NoScrubComparesItsValues) {
  DoubtStage stage(GetParam());
  stage.cluster.kill(stage.node(2));
  stage.flicker({0});
  stage.run_for(Seconds(3));
  for (const MemberIndex seat : {0U, 1U}) {
    EXPECT_TRUE(stage.node(seat).engine()->command({.kind = OperatorCommand::Kind::Scrub}));
    stage.run_for(Seconds(3));
    EXPECT_EQ(stage.report(seat).counters.content_mismatches, 0U);
  }
  EXPECT_EQ(stage.stored(1), stage.value);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(Deferring, AnotherDatacenterNeitherReadsNorRepairsFromIt) {
  DoubtStage stage(GetParam(), real_layout(3, 3));
  for (const MemberIndex seat : {0U, 1U, 2U}) {
    stage.cluster.kill(stage.node(seat));  // They would supply the write.
  }
  const Entry latest = write_past_third(stage, 3, Kind::Set);
  stage.flicker({3});
  stage.cluster.start(stage.node(5));
  stage.run_for(Seconds(10));
  const Clients::Request& read = stage.send(5, Kind::Get);
  stage.await("the answer", [&] { return read.outcome.has_value(); });
  EXPECT_FALSE(read.has_succeeded());
  EXPECT_EQ(stage.stored(5), stage.value);
  // The intact replica is up to date for this key, so it suffices.
  stage.ask(3, Kind::Get, "d");
  stage.simulation.start_all();
  expect_recovery(stage, 3, latest);
}

TEST_P(Deferring, ItRunsNoUpdateInARingWithoutLogs) {
  Layout layout = real_layout(3, 1);
  layout.settings.options.ordering_datacenter = ring::kLocalOrdering;
  DoubtStage stage(GetParam(), layout);
  stage.cluster.kill(stage.node(3));
  const Entry latest = write_past_third(stage, 0, Kind::Append);
  stage.flicker({0});
  stage.cluster.start(stage.node(2));
  stage.run_for(Seconds(10));
  const Clients::Request& write = stage.send(0, Kind::Append);
  stage.await("the answer", [&] { return write.outcome.has_value(); });
  EXPECT_EQ(write.outcome, Outcome::NotExecuted);
  EXPECT_EQ(stage.stored(0).version, latest.version);
  stage.simulation.start_all();
  expect_recovery(stage, 0, latest);
}

}  // namespace
}  // namespace kvferry::convergence::sim::deferring_test
