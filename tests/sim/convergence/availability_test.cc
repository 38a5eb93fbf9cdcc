// What clients see of single failures and of planned changes, with the default times and limits.
// All times are simulated.
#include <algorithm>
#include <functional>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim::availability_test {
namespace {

using base::Millis;
using ring::Consistency;
using Kind = Command::Kind;
using Barrier = Fabric::Barrier;

/// One client on each of some nodes, which sends one request after the other. A failed request
/// fails the run.
class Load {
 public:
  Load(LogStage& stage, std::initializer_list<MemberIndex> seats) : stage_(stage) {
    for (const MemberIndex seat : seats) {
      clients_[seat] = {};
    }
    run_for(Millis(100));
  }

  void run_until(const std::string& what, const std::function<bool()>& is_reached) {
    stage_.simulation.await(what, [&] { return step(true), is_reached(); }, Millis(10));
  }
  void run_for(Millis time) {
    run_until("a time", [this, end = stage_.run.now() + time] { return stage_.run.now() >= end; });
  }
  /// Awaits the last replies, and returns the longest wait in milliseconds.
  std::int64_t end() {
    stage_.await("the last reply", [this] { return step(false); });
    return std::chrono::ceil<Millis>(longest_).count();
  }

 private:
  struct Client {
    const Clients::Request* request = nullptr;
    base::SteadyTime sent_at{};
  };

  /// Returns whether all clients are idle.
  bool step(bool sends) {
    bool is_idle = true;
    for (auto& [seat, client] : clients_) {
      if (client.request != nullptr && !client.request->outcome) {
        longest_ = std::max(longest_, stage_.run.now() - client.sent_at);
        is_idle = false;
      } else if (client.request != nullptr && !client.request->has_succeeded()) {
        stage_.run.fail("request " + std::to_string(client.request->command.element) + " fails");
      } else if (sends) {
        const Kind kind = stage_.run.one_of({Kind::Get, Kind::Set, Kind::Append, Kind::Take});
        // Without logs, an update can fail when two nodes write one key while its leader changes.
        const bool shares_key = !stage_.cluster.layout().settings.withholds_logs_for_test;
        const std::string_view key = std::string_view("abc").substr(shares_key ? 0 : seat.value, 1);
        client = {&stage_.send(seat, kind, key), stage_.run.now()};
      }
    }
    return is_idle;
  }

  LogStage& stage_;
  std::map<MemberIndex, Client> clients_;
  base::Nanos longest_{0};
};

constexpr Millis kFaultTime{3'000};

void block(LogStage& stage, MemberIndex from, MemberIndex to) {
  Fabric& fabric = stage.cluster.fabric();
  const std::size_t source = stage.node(from).address.machine;
  const std::size_t target = stage.node(to).address.machine;
  fabric.block(Barrier::Packets, source, target);
  stage.run.world().after(kFaultTime,
                          [=, &fabric] { fabric.unblock(Barrier::Packets, source, target); });
}

void inject(LogStage& stage, Fault fault, MemberIndex seat) {
  stage.simulation.faults().inject(fault, stage.node(seat), kFaultTime);
}

/// Restarts a node as its service manager would, while the two others have clients.
std::int64_t longest_wait_in_restart(LogStage& stage, MemberIndex seat) {
  Load load(stage, {(seat + 1) % 3, (seat + 2) % 3});
  Machine& machine = stage.node(seat);
  machine.engine()->drain();
  load.run_until("the drain", [&] { return machine.engine()->is_drained(); });
  stage.cluster.kill(machine);
  load.run_for(Millis(300));
  machine.withholds_logs = false;
  stage.cluster.start(machine);
  load.run_for(Millis(600));
  return load.end();
}

class LogAvailability : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(LogAvailability, ClientsOfOtherNodesWaitAtMostASecondForAFailedLeader) {
  const std::map<std::string, std::function<void(LogStage&)>> faults = {
      {"killed", [](LogStage& stage) { stage.cluster.kill(stage.node(0)); }},
      {"without power", [](LogStage& stage) { stage.cluster.kill(stage.node(0), false); }},
      {"frozen", [](LogStage& stage) { inject(stage, Fault::Freeze, 0); }},
      {"isolated", [](LogStage& stage) { inject(stage, Fault::Isolation, 0); }},
      {"store down", [](LogStage& stage) { inject(stage, Fault::StoreOutage, 0); }},
      {"store full", [](LogStage& stage) { inject(stage, Fault::StoreFull, 0); }},
      {"store emptied", [](LogStage& stage) { inject(stage, Fault::StoreRestartEmpty, 0); }},
      {"deaf", [](LogStage& stage) { block(stage, 1, 0), block(stage, 2, 0), block(stage, 3, 0); }},
      {"mute", [](LogStage& stage) { block(stage, 0, 1), block(stage, 0, 2), block(stage, 0, 3); }},
      {"cut off from one", [](LogStage& stage) { block(stage, 0, 1), block(stage, 1, 0); }},
      {"refused by one", [](LogStage& stage) {
         stage.simulation.faults().cut(stage.node(0), stage.node(1), kFaultTime);
       }}};
  for (const auto& [name, fault] : faults) {
    LogStage stage(GetParam(), real_layout(3, 1));
    stage.run.trace("CASE " + name);
    Load load(stage, {1, 2});
    fault(stage);
    load.run_for(kFaultTime + Millis(500));
    EXPECT_LE(load.end(), 1'000) << name;
    EXPECT_EQ(stage.finish(), "") << name;
  }
}

TEST_P(LogAvailability, ALeaderWhoseStoreHangsDuringAFetchIsReplaced) {
  for (const auto& [are_both_fetching, has_load] :
       {std::pair(false, true), std::pair(true, true), std::pair(true, false)}) {
    LogStage stage(GetParam(), real_layout());
    stage.run_for(LogTuning().stall_timeout);
    const auto stall = [&](MemberIndex seat, Millis time) {
      stage.node(seat).process->store().stall(time);
    };
    // These followers reach the entry only after the leader's store has begun to hang.
    stall(1, Millis(are_both_fetching ? 60 : 0));
    stall(2, Millis(60));
    const Clients::Request& write = stage.send(1, Kind::AppendOpaque, "d");
    stage.run_for(Millis(40));
    stall(0, Millis(10'000));
    if (has_load) {
      Load load(stage, {1, 2});
      load.run_for(Millis(10'500));
      EXPECT_LE(load.end(), 1'000) << are_both_fetching;
    } else {
      stage.run_for(Millis(1'000));
    }
    EXPECT_TRUE(write.outcome && write.has_succeeded()) << are_both_fetching << has_load;
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(LogAvailability, ALeaderThatLosesItsStoreIsReplacedDuringItsPause) {
  LogStage stage(GetParam(), real_layout());
  Load load(stage, {1, 2});
  stage.forge(0, 1, log::Busy{20'000});
  stage.forge(0, 2, log::Busy{20'000});
  inject(stage, Fault::StoreOutage, 0);
  load.run_for(kFaultTime + Millis(500));
  EXPECT_LE(load.end(), 1'000);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AReadInAnotherDatacenterWaitsBehindAWideCommand) {
  LogStage stage(GetParam(), real_layout(3, 3));
  stage.ask(3, Kind::Set);
  stage.run_for(Millis(500));
  for (const MemberIndex seat : {MemberIndex{4}, MemberIndex{5}}) {
    stage.node(seat).process->store().stall(Millis(7'000));
  }
  const Clients::Request& read = stage.send(3, Kind::Get);
  stage.run_for(Millis(100));
  stage.forge(4, 3, log::Busy{20'000});
  stage.await("the answer", [&] { return read.outcome.has_value(); });
  EXPECT_TRUE(read.has_succeeded());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, APeerIsNotDownDuringAPauseThatBeganAfterItWasAsked) {
  LogStage stage(GetParam(), real_layout());
  const auto count_down = [&] {
    return std::ranges::count(stage.report(0).members, Condition::Down, &MemberReport::condition);
  };
  stage.simulation.faults().inject(Fault::Freeze, stage.node(1), Millis(40'000));
  stage.run_for(Millis(2'000));
  stage.forge(1, 0, log::Busy{10'000});
  stage.run_for(Millis(6'000));
  EXPECT_EQ(count_down(), 0);
  stage.run_for(Millis(20'000));
  EXPECT_EQ(count_down(), 1);
  stage.run_for(Millis(13'000));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, ARollingRestartFailsNothing) {
  LogStage stage(GetParam(), real_layout());
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    EXPECT_LT(longest_wait_in_restart(stage, seat), LogTuning().election_timeout.count() / 2);
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, RestartsWithoutLogsAndTheSwitchToLogsFailNothing) {
  Layout layout = real_layout();
  layout.settings.withholds_logs_for_test = true;
  LogStage stage(GetParam(), layout);
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    EXPECT_EQ(stage.report(0).protocol, 1U);
    EXPECT_LE(longest_wait_in_restart(stage, seat), 1'000);
  }
  EXPECT_EQ(stage.report(0).protocol, 2U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AnOperatorCanForceALogThatLacksWitnesses) {
  LogStage stage(GetParam(), real_layout());
  stage.cluster.kill(stage.node(0));
  stage.cluster.restart_store(stage.node(1), {});
  stage.run_for(kFaultTime);
  EXPECT_EQ(stage.cluster.leader(), nullptr);
  EXPECT_TRUE(stage.node(1).engine()->command({.kind = OperatorCommand::Kind::Force}));
  stage.ask(2, Kind::Append, "d");
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AChangeOfMembersFailsNoRequest) {
  for (const Fault change : {Fault::Join, Fault::NewRack, Fault::Leave}) {
    for (const MemberIndex seat : {MemberIndex{0}, MemberIndex{1}}) {
      LogStage stage(GetParam(), real_layout());
      const std::string name =
          "change " + std::to_string(static_cast<int>(change)) + " at seat " + std::to_string(seat);
      stage.run.trace("CASE " + name);
      Load load(stage, {1 - seat, 2});
      inject(stage, change, seat);
      ASSERT_NE(stage.cluster.changing_member, nullptr);
      load.run_until("the change", [&] { return stage.cluster.changing_member == nullptr; });
      EXPECT_LE(load.end(), 1'000) << name;
      EXPECT_EQ(stage.finish(), "") << name;
    }
  }
}

TEST_P(LogAvailability, AChangeOfMembersOnSlowDisksFailsNoRequest) {
  for (const Fault change : {Fault::Join, Fault::Leave}) {
    LogStage stage(GetParam(), real_layout());
    for (Machine* const machine : stage.cluster.members()) {
      machine->server.fsync_time = Millis(400);
    }
    Load load(stage, {0, 2});
    load.run_for(Millis(3'000));
    inject(stage, change, 1);
    load.run_until("the change", [&] { return stage.cluster.changing_member == nullptr; });
    load.end();
    for (Machine* const machine : stage.cluster.members()) {
      machine->server.fsync_time = {};
    }
    EXPECT_EQ(stage.finish(), "") << static_cast<int>(change);
  }
}

TEST_P(LogAvailability, TwoRacksServeAfterTheLossOfEitherStore) {
  for (const MemberIndex seat : {MemberIndex{0}, MemberIndex{1}}) {
    LogStage stage(GetParam(), real_layout(2));
    stage.cluster.restart_store(stage.node(seat), {});
    stage.run_for(Millis(200));
    Load load(stage, {0, 1});
    load.run_for(Millis(1'500));
    EXPECT_LE(load.end(), 1'000);
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(LogAvailability, ANodeInAMinorityServesOverwritesAtDcOne) {
  for (const MemberIndex seat : {MemberIndex{0}, MemberIndex{1}}) {
    LogStage stage(GetParam(), real_layout());
    inject(stage, Fault::Isolation, seat);
    const base::SteadyTime end = stage.run.now() + kFaultTime;
    stage.ask(seat, Kind::Set, "a", Consistency::DcOne);
    const Element element = stage.ask(seat, Kind::Set, "a", Consistency::DcOne).command.element;
    stage.ask(seat, Kind::Get, "a", Consistency::DcOne);
    ASSERT_LT(stage.run.now(), end);
    stage.run.world().run_until(end);
    EXPECT_EQ(stage.finish(), "");
    EXPECT_EQ(stage.stored(2).content.elements, Elements{element});
  }
}

TEST_P(LogAvailability, OneOfTwoRacksServesUpdatesAtDcOne) {
  for (const MemberIndex seat : {MemberIndex{0}, MemberIndex{1}}) {
    LogStage stage(GetParam(), real_layout(2));
    stage.cluster.kill(stage.node(1 - seat));
    stage.run_for(Millis(50));
    const Element element = stage.ask(seat, Kind::Append, "a", Consistency::DcOne).command.element;
    EXPECT_EQ(stage.finish(), "");
    EXPECT_EQ(stage.stored(1 - seat).content.elements, Elements{element});
  }
}

TEST_P(LogAvailability, AFollowerThatReturnsFromAPartitionCausesNoElection) {
  LogStage stage(GetParam(), real_layout());
  const std::uint64_t term = stage.report(0).ranges.at(0).term;
  stage.cut(0, 2);
  stage.run_for(kFaultTime);
  stage.isolate(2);
  stage.run_for(kFaultTime);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.report(2).ranges.at(0).term, term);
}

TEST_P(LogAvailability, AReplicaThatMissedAThousandPushesCopiesNothing) {
  LogStage stage(GetParam(), real_layout());
  stage.cluster.kill(stage.node(2));
  stage.ask(1, Kind::Create);
  for (int push = 1; push < 1'000; ++push) {
    stage.ask(1, Kind::Append);
  }
  stage.run_for(Millis(10));
  EXPECT_EQ(std::ranges::count(stage.report(0).ranges.at(0).replicas, 1'000U,
                               &RangeReplicaReport::behind_entries),
            1);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.stored(2).content.elements.size(), 1'000U);
  EXPECT_EQ(stage.report(2).counters.value_bytes, 0U);
}

TEST_P(LogAvailability, ACopyEndsWhileEachWriteJoinsTwoOfAFewKeys) {
  LogStage stage(GetParam(), real_layout());
  stage.ask(0, Kind::Append, "abcd");
  const std::uint64_t copies = stage.report(2).counters.log_copies;
  stage.cluster.restart_store(stage.node(2), {});
  const auto is_copying = [&] {
    const Report report = stage.report(2);
    return report.counters.log_copies == copies ||
           std::ranges::count(report.ranges.at(0).replicas, RangeReplicaReport::Role::Follower,
                              &RangeReplicaReport::role) < 2;
  };
  for (int writes = 0; writes < 2'000 && is_copying(); ++writes) {
    stage.send(0, Kind::Move, stage.run.one_of({"ab", "bc", "cd", "da"}));
    stage.run_for(Millis(1));
  }
  EXPECT_FALSE(is_copying());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AReplicaThatRestartsInARollbackStillCopies) {
  LogStage stage(GetParam(), real_layout());
  stage.isolate(0);
  stage.send(0, Kind::Append);
  stage.run_for(Millis(10));
  stage.cluster.kill(stage.node(0));
  stage.elect(1);
  stage.hook = [](Transmission& message) {
    message.delay += Millis(channel_of(message.type) == Channel::Repair ? 2'000 : 0);
  };
  stage.cluster.start(stage.node(0));
  stage.rejoin(0);
  stage.await("the rollback", [&] { return stage.report(0).counters.rollbacks > 0; });
  stage.run_for(Millis(10));
  stage.cluster.kill(stage.node(0));
  EXPECT_TRUE(stage.stored(0).is_present());
  EXPECT_EQ(stage.finish(), "");
  EXPECT_FALSE(stage.stored(0).is_present());
}

TEST_P(LogAvailability, KeysFromAReplacedLeaderAreNotInstalled) {
  LogStage stage(GetParam(), real_layout());
  const auto term = log::Term(static_cast<std::uint32_t>(stage.report(0).ranges.at(0).term));
  // The term ends on seat 2 just after it has begun with an entry whose key it must fetch.
  stage.drops = [&](const Sent& sent) {
    if (sent.to == 2 && sent.is<log::Append>() && sent.from == 0) {
      stage.run.world().after({}, [&, append = sent.message] {
        stage.forge(0, 2, append);
        stage.run.world().after({}, [&] { stage.forge(1, 2, log::Progress{.term = term + 1}); });
      });
    }
    return sent.from == 0 || sent.to == 0;
  };
  stage.send(0, Kind::AppendOpaque);
  stage.run_for(Millis(20));
  ASSERT_GT(stage.report(2).counters.value_bytes, 0U);
  stage.cluster.kill(stage.node(0));
  stage.elect(1);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_FALSE(stage.stored(2).is_present());
}

TEST_P(LogAvailability, ACopyTakesNothingFromALeaderThatHasLostItsStore) {
  Layout layout = real_layout();
  layout.settings.log.tail_bytes_max = 1;
  LogStage stage(GetParam(), layout);
  stage.forge(0, 1,
              log::LeaderTransfer{
                  log::Term(static_cast<std::uint32_t>(stage.report(0).ranges.at(0).term))});
  stage.run_for(Millis(300));  // Without a tail, the slower follower may have to copy.
  std::optional<log::Message> delayed;
  stage.drops = [&](const Sent& sent) {
    delayed = sent.is<log::Heartbeat>() && sent.to == 2 ? sent.message : delayed;
    return sent.to == 2;
  };
  stage.ask(0, Kind::Append);
  stage.run_for(Millis(150));
  stage.hook = [&](Transmission& message) {
    const bool recovers = message.type == MessageType::Fetch && !message.is_reply &&
                          message.from == stage.node(1).address.machine;
    message.delay += Millis(recovers ? 1'000 : 0);
  };
  stage.cluster.restart_store(stage.node(1), {});
  stage.run_for(Millis(200));
  ASSERT_TRUE(delayed.has_value());
  auto& heartbeat = std::get<log::Heartbeat>(*delayed);
  heartbeat.oldest = heartbeat.last.sequence;  // The leader has learned that the entry was lost.
  stage.forge(1, 2, heartbeat);
  stage.run_for(Millis(300));
  EXPECT_GT(stage.report(2).counters.value_bytes, 0U);
  EXPECT_TRUE(stage.stored(2, 'd').is_present());
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AMessageThatOutlastsAllTimeoutsFailsNothing) {
  for (const MemberIndex slow : {0U, 1U}) {
    LogStage stage(GetParam(), real_layout());
    const auto term = stage.report(0).ranges.at(0).term;
    const std::size_t machine = stage.node(slow).address.machine;
    const base::SteadyTime began = stage.run.now();
    stage.cluster.fabric().throttle(machine, 12);
    const Clients::Request& first = stage.send(1, Kind::Append);
    stage.run_for(Millis(20));
    stage.cluster.fabric().throttle(machine, 0);
    const Clients::Request& second = stage.send(1, Kind::Append, "b");
    stage.await("the replies", [&] { return first.outcome && second.outcome; });
    EXPECT_GT(stage.run.now() - began, Settings().remote_timeout);
    EXPECT_TRUE(first.has_succeeded() && second.has_succeeded());
    EXPECT_EQ(stage.report(0).ranges.at(0).term, term);
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(LogAvailability, ANodeThatHasLeftStillServesItsClients) {
  LogStage stage(GetParam(), real_layout());
  Load load(stage, {1});
  ASSERT_TRUE(stage.node(1).engine()->command({.kind = OperatorCommand::Kind::Leave}));
  load.run_until("the departure", [&] { return stage.report(1).condition == Condition::Left; });
  load.run_for(Millis(300));
  EXPECT_LE(load.end(), 1'000);
  stage.node(1).is_retired = true;
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AnInterruptedReturnDoesNotOutrankTheNextOne) {
  LogStage stage(GetParam(), real_layout(2));
  std::optional<log::Message> delayed;
  stage.drops = [&](const Sent& sent) {
    delayed = sent.is<log::TermRequest>() ? sent.message : delayed;
    return true;
  };
  stage.cluster.restart_store(stage.node(0), {});
  stage.await("a request for the term", [&] { return delayed.has_value(); });
  stage.cluster.kill(stage.node(0));
  stage.cluster.start(stage.node(0));
  stage.drops = [](const Sent& sent) { return sent.is<log::VoteRequest>(); };
  stage.run_for(Millis(300));
  stage.forge(0, 1, delayed.value_or(log::LeaderRequest{}));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, NewsOfATermWithoutALeaderDoesNotHideThePresentOne) {
  LogStage stage(GetParam(), real_layout());
  stage.forge(1, 2, log::LeaderStatus{.position = {99, 0}});
  stage.ask(2, Kind::Append);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AFollowerThatLagsIsSentOnlyAWindowAndHoldsNoRequestUp) {
  constexpr std::size_t kWindowBytes = 1'000;
  Layout layout = real_layout();
  layout.settings.log.window_bytes_max = kWindowBytes;
  LogStage stage(GetParam(), layout);
  stage.isolate(0);
  stage.elect(1);
  stage.rejoin(0);
  // The leader hears from seat 0, but never that it has stored anything new.
  log::Progress stalled;
  std::size_t entries_sent = 0;
  stage.drops = [&](const Sent& sent) {
    if (!stalled.may_lead) {
      stalled = sent.from == 0 && sent.is<log::Progress>() ? *sent.as<log::Progress>() : stalled;
      return false;
    }
    if (sent.is<log::Append>() && sent.to == 0) {
      entries_sent += sent.as<log::Append>()->entries.size();
    } else if (sent.is<log::Heartbeat>() && sent.to == 0) {
      stage.run.world().after({}, [&] { stage.forge(0, 1, stalled); });
    }
    return sent.to == 0 || sent.from == 0;
  };
  Load load(stage, {1});
  load.run_for(2 * LogTuning().leadership_transfer_delay);
  EXPECT_TRUE(stalled.may_lead);
  EXPECT_LE(entries_sent, (kWindowBytes / sizeof(log::Entry)) + 1);
  EXPECT_LT(load.end(), LogTuning().pause_max.count() / 2);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, TheWindowHoldsNoUncommittedEntryBackFromAFollowerThatHasAllOthers) {
  constexpr std::size_t kRequests = 20;
  Layout layout = real_layout();
  layout.settings.log.window_bytes_max = 1'000;
  LogStage stage(GetParam(), layout);
  stage.ask(0, Kind::Append);
  stage.run_for(Millis(100));
  std::size_t entries_sent = 0;
  stage.drops = [&](const Sent& sent) {
    if (sent.is<log::Append>() && sent.to == 1) {
      entries_sent += sent.as<log::Append>()->entries.size();
    }
    return sent.is<log::Progress>();
  };
  for (std::size_t i = 0; i < kRequests; ++i) {
    stage.send(0, Kind::Append);
  }
  stage.run_for(Millis(50));
  EXPECT_EQ(entries_sent, kRequests);
  stage.drops = {};
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, AWaitingWriteThatLosesToTheOtherHalfIsNotAcknowledged) {
  LogStage stage(GetParam(), real_layout(2));
  stage.isolate(1);
  const Clients::Request& waiting = stage.send(0, Kind::Append);
  stage.run_for(Millis(10));
  // The frozen leader cannot give the write up for lack of a majority.
  inject(stage, Fault::Freeze, 0);
  stage.run_for(kFaultTime - Millis(500));
  const Clients::Request& winner = stage.ask(1, Kind::Append, "a", Consistency::DcOne);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_EQ(stage.stored(0).content.elements, Elements{winner.command.element});
  EXPECT_EQ(waiting.outcome, Outcome::Unknown);
  EXPECT_EQ(stage.report(0).counters.stored_replies, 1U);
}

TEST_P(LogAvailability, AFollowerOfThreeAnswersItsClientsAfterOneRoundTrip) {
  LogStage stage(GetParam(), real_layout());
  stage.drops = [](const Sent& sent) { return sent.is<log::Progress>(); };
  stage.ask(1, Kind::Get);
  stage.ask(1, Kind::Set);
  EXPECT_EQ(stage.cluster.leader(), &stage.node(0));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(LogAvailability, OnlyWritesThatNameAnotherDatacenterWaitForIt) {
  LogStage stage(GetParam(), real_layout(3, 3));
  stage.isolate(4);
  stage.isolate(5);
  const Clients::Request& everywhere =
      stage.send(1, Kind::Append, "a", Consistency::DcEachSafeQuorum);
  stage.run_for(Millis(100));
  stage.ask(2, Kind::Append);
  EXPECT_FALSE(everywhere.outcome.has_value());
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(everywhere.has_succeeded());
}

INSTANTIATE_TEST_SUITE_P(Seeds, LogAvailability, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::availability_test
