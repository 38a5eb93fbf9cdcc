// Rare sequences of faults, as scripts, because a seed does something else after every change.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "ring/engine/repair/sweeper.h"
#include "ring/members/messages.h"
#include "ring/model/codec.h"
#include "ring/model/messages.h"
#include "tests/sim/convergence/log_stage.h"
#include "tests/sim/convergence/stage.h"

namespace kvferry::convergence::sim::scripted_faults_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

class ConvergenceScript : public ::testing::TestWithParam<std::uint64_t> {};

/// Odd seeds use logs.
class WithOrWithoutLogs : public ConvergenceScript {
 protected:
  static Settings settings() {
    return GetParam() % 2 == 0 ? settings_without_logs() : fast_settings();
  }
};

bool announces_departure(const Transmission& message) {
  Decoder decoder(message.payload);
  Envelope envelope;
  Status status;
  if (message.type == MessageType::Hello && decoder.get(envelope)) {
    const base::Result<members::Hello> hello = members::parse_hello(decoder.rest());
    return hello && hello->role == members::Role::Outside;
  }
  members::Proposal proposal;
  if (is_request(message, MessageType::Proposal) && decoder.get(envelope) &&
      decoder.get(proposal)) {
    return std::ranges::any_of(proposal.list.members, &ListedMember::has_left);
  }
  return message.type == MessageType::Status && decoder.get(envelope) && decoder.get(status) &&
         std::ranges::count(status.state.roster, MemberState::Left, &RosterEntry::member_state) !=
             0;
}

TEST_P(WithOrWithoutLogs, ANodeHasLeftOnlyWhenTheOthersKnow) {
  Stage stage(GetParam(), Safeguard::None, settings());
  stage.hook = [](Transmission& message) {
    message.breaks_connection = announces_departure(message);
  };
  stage.simulation.faults().inject(Fault::Leave, *stage.second, {});
  stage.run.world().run_for(Millis(1'000));
  EXPECT_FALSE(stage.second->is_retired);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(stage.second->is_retired);
}

// Only about one random schedule in 500 leaves a key for a handover to repair.
TEST(ScriptedHandover, DeliversAWriteThatOnlyTheLeavingNodeHas) {
  Stage stage(1);
  const std::size_t leaver = stage.second->address.machine;
  stage.hook = [leaver](Transmission& message) {
    Decoder decoder(message.payload);
    Envelope envelope;
    Hint hint;
    const bool is_hint = is_request(message, MessageType::Hint) && decoder.get(envelope) &&
                         decoder.get(hint) && hint.cause != RepairCause::Handover;
    message.is_dropped = message.from == leaver
                             ? is_hint || is_request(message, MessageType::Put)
                             : message.to == leaver && is_request(message, MessageType::List);
  };
  stage.complete(*stage.second, Kind::Set, Command::kKeepExpiry, ring::Consistency::DcOne);
  const Entry written = stage.second->server.find(stage.key, stage.run.unix_ms());
  stage.simulation.faults().inject(Fault::Leave, *stage.second, {});
  stage.simulation.await("the departure", [&] { return stage.second->is_retired; });
  EXPECT_EQ(stage.third->server.find(stage.key, stage.run.unix_ms()), written);
  const auto handed_to = [](const Machine* machine) {
    return machine->engine()->report().counters.repaired_keys.at(
        static_cast<std::size_t>(RepairCause::Handover));
  };
  EXPECT_GT(handed_to(stage.leader) + handed_to(stage.third), 0U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(WithOrWithoutLogs, TombstonesArePurgedAfterAllClocksWereAhead) {
  Stage stage(GetParam(), Safeguard::None, settings());
  for (const std::int64_t offset_ms : {3'600'000, 0}) {
    for (Machine* const machine : stage.simulation.cluster().members()) {
      machine->clock_offset_ms = offset_ms;
    }
    stage.run.world().run_for(Millis(1'000));
  }
  stage.complete(*stage.second, Kind::Delete);
  stage.simulation.await_purge();
  EXPECT_EQ(stage.finish(), "");
}

bool commits_purge(std::string_view request, Purge& purge) {
  Decoder decoder(request);
  Envelope envelope;
  return decoder.get(envelope) && decoder.get(purge) && purge.is_commit;
}

TEST_P(WithOrWithoutLogs, APurgeSendsSmallCommitsAndWaitsForEach) {
  Stage stage(GetParam(), Safeguard::None, settings());
  std::map<std::pair<std::size_t, std::size_t>, int> in_flight;
  int commits = 0;
  stage.hook = [&](Transmission& message) {
    Purge purge;
    if (message.type != MessageType::Purge ||
        !commits_purge(message.is_reply ? message.request : message.payload, purge)) {
      return;
    }
    if (message.is_reply) {
      --in_flight[std::pair(message.to, message.from)];
      return;
    }
    message.delay += Millis(30);
    ++commits;
    EXPECT_EQ(++in_flight[std::pair(message.from, message.to)], 1);
    EXPECT_LE(purge.tombstones.size(), kPurgeCommitKeysMax);
  };
  for (std::size_t i = 0; i < 4 * kPurgeCommitKeysMax; ++i) {
    stage.simulation.clients().send(*stage.leader,
                                    {.kind = Kind::Delete, .keys = {"k" + std::to_string(i)}},
                                    ring::Consistency::DcQuorum);
  }
  stage.complete(*stage.leader, Kind::Delete);
  stage.simulation.await_purge();
  EXPECT_GE(commits, 8);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(WithOrWithoutLogs, HalfOfTheRemainingRacksDoNotLoseAWriteAfterARemoval) {
  Stage stage(GetParam(), Safeguard::None, settings());
  Machine& stale = *stage.third;
  stage.hook = [&](Transmission& message) {
    message.breaks_connection =
        message.to == stale.address.machine &&
        (message.type == MessageType::Put || message.type == MessageType::List ||
         message.type == MessageType::Log);
  };
  stage.complete(*stage.leader, Kind::Set);
  stage.simulation.faults().inject(Fault::Remove, *stage.second, {});
  stage.simulation.await("the removal", [&] {
    return stale.process->routing().members_sum == stale.id + stage.leader->id;
  });
  stage.simulation.faults().inject(Fault::Isolation, stale, Millis(1'000));
  stage.run.world().run_for(Millis(600));
  stage.complete(stale, Kind::Append, Command::kKeepExpiry, ring::Consistency::DcOne);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(WithOrWithoutLogs, AnOldSnapshotRevivesNothingWhenAllStoresRestartTogether) {
  Stage stage(GetParam(), Safeguard::None, settings());
  const StoreImage old = stage.second->server.image;
  stage.complete(*stage.leader, Kind::Delete);
  stage.simulation.await_purge();
  for (Machine* const machine : stage.simulation.cluster().members()) {
    stage.simulation.cluster().restart_store(*machine,
                                             machine == stage.second ? old : machine->server.image);
  }
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(WithOrWithoutLogs, ABackupThatIsRestoredOnAllStoresIsKept) {
  Stage stage(GetParam(), Safeguard::None, settings());
  const std::vector<Machine*> members = stage.simulation.cluster().members();
  const Entry saved = stage.leader->server.find(stage.key, stage.run.unix_ms());
  for (Machine* const machine : members) {
    stage.simulation.faults().take_snapshot(*machine);
  }
  stage.complete(*stage.leader, Kind::Delete);
  stage.simulation.await_purge();
  for (Machine* const machine : members) {
    stage.simulation.cluster().restart_store(*machine, *machine->snapshot);
  }
  stage.simulation.clients().check_serial_order(false);
  stage.simulation.history().restart(stage.key, {saved.content.elements});
  EXPECT_EQ(stage.finish(), "");
}

bool starts_epoch(const Transmission& message) {
  Decoder decoder(message.payload);
  Envelope envelope;
  Flush flush;
  return is_request(message, MessageType::Flush) && decoder.get(envelope) && decoder.get(flush) &&
         !flush.epoch.is_zero();
}

TEST_P(WithOrWithoutLogs, AFlushOfCachesThatReachesOnlyARecoveringNodeDoesNotBlockIt) {
  Stage stage(GetParam(), Safeguard::None, settings(), true);
  stage.hook = [](Transmission& message) {
    message.breaks_connection = starts_epoch(message);
    message.delay += Millis(message.type == MessageType::Digests ? 200 : 0);
  };
  stage.simulation.cluster().restart_store(*stage.second, {});
  stage.run.world().run_for(Millis(170));
  stage.simulation.clients().flush(*stage.second);
  stage.run.world().run_for(Millis(300));
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(WithOrWithoutLogs, AFlushOfCachesRemovesTheWritesOfAnEpochThatItsCoordinatorHasNotSeen) {
  Stage stage(GetParam(), Safeguard::None, settings(), true);
  stage.hook = [&](Transmission& message) {
    message.delay += Millis(message.to == stage.third->address.machine ? 60 : 0);
  };
  stage.leader->clock_offset_ms = 900;
  stage.simulation.cluster().announce(
      *stage.leader);  // Wakes the node, which then reads its clock.
  stage.run.world().run_for(Millis(1));
  stage.simulation.clients().flush(*stage.leader);
  stage.run.world().run_for(Millis(20));
  stage.complete(*stage.leader, Kind::Set);
  const Clients::Request* const flush = stage.simulation.clients().flush(*stage.third);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(flush->has_succeeded());
}

TEST_P(ConvergenceScript, ANodeThatJoinsDuringAdoptionReceivesTheKeysWithoutAVersion) {
  std::vector<std::string> keys;
  while (keys.size() < 20) {
    keys.push_back(std::to_string(keys.size()));
  }
  Statistics statistics;
  sim::Run run(GetParam(), statistics);
  Simulation simulation(run, {.datacenters = {std::vector<std::size_t>{1}}}, keys);
  Machine& first = simulation.cluster().machine(0);
  for (const std::string& key : keys) {
    const Elements value = {simulation.history().new_element()};
    first.server.image.entries[key] = {.expiry = kPersistent, .content = {value}};
    simulation.history().restart(key, {value});
  }
  simulation.start_all();
  simulation.await("the first recovery", [&] { return first.is_whole(); }, Millis(1));
  simulation.faults().inject(Fault::Join, first, {});
  simulation.settle();
  EXPECT_EQ(run.violation(), "");
  EXPECT_EQ(statistics["nodes joined"], 1U);
}

/// Stores keys without versions. Only the first rack, which would win a tie, has the wrong value.
void outvote_first_rack(Simulation& simulation, const std::vector<std::string>& keys) {
  Cluster& cluster = simulation.cluster();
  for (const std::string& key : keys) {
    const Elements minority = {simulation.history().new_element()};
    const Elements majority = {simulation.history().new_element()};
    for (Machine* const machine : cluster.members()) {
      machine->server.image.entries[key] = {
          .expiry = kPersistent, .content = {machine == &cluster.machine(0) ? minority : majority}};
    }
    simulation.history().restart(key, {majority});
  }
}

TEST_P(ConvergenceScript, AdoptionWaitsForAReplicaThatAbstainsBriefly) {
  const std::vector<std::string> keys = {"a", "b", "c", "d", "e", "f"};
  Statistics statistics;
  sim::Run run(GetParam(), statistics);
  Simulation simulation(run, {}, keys);
  Cluster& cluster = simulation.cluster();
  outvote_first_rack(simulation, keys);
  // The third replica abstains from the first three prepares of each key and leader.
  std::map<std::pair<std::size_t, std::string>, int> prepares;
  cluster.fabric().add_hook([&](Transmission& message) {
    Decoder decoder(message.request);
    Envelope envelope;
    Prepare request;
    if (message.type == MessageType::Prepare && message.is_reply &&
        message.from == cluster.machine(2).address.machine && decoder.get(envelope) &&
        decoder.get(request) && ++prepares[{message.to, request.keys.front()}] <= 3) {
      message.payload.clear();
    }
  });
  simulation.start_all();
  simulation.await("a prepare", [&] { return !prepares.empty(); }, Millis(1));
  simulation.settle();
  EXPECT_EQ(run.violation(), "");
}

TEST_P(ConvergenceScript, AdoptionCountsTheValueOfAReplicaThatIsStillRecovering) {
  const std::vector<std::string> keys = {"a", "b", "c", "d", "e", "f"};
  Statistics statistics;
  sim::Run run(GetParam(), statistics);
  Simulation simulation(run, {}, keys);
  Cluster& cluster = simulation.cluster();
  const Machine& first = cluster.machine(0);
  const Machine& slow = cluster.machine(2);
  outvote_first_rack(simulation, keys);
  const auto has_version = [&](const std::string& key) {
    return !first.server.find(key, run.unix_ms()).version.is_zero();
  };
  // Each round of the slow node's recovery takes almost as long as it may.
  cluster.fabric().add_hook([&](Transmission& message) {
    if (message.type == MessageType::Digests && message.is_reply &&
        message.to == slow.address.machine && std::ranges::none_of(keys, has_version)) {
      message.delay += cluster.layout().settings.repair_timeout - Millis(20);
    }
  });
  simulation.start_all();
  simulation.await(
      "an adoption", [&] { return std::ranges::any_of(keys, has_version); }, Millis(1));
  ASSERT_EQ(slow.engine()->report().condition, Condition::Recovering);
  simulation.settle();
  EXPECT_EQ(run.violation(), "");
}

TEST_P(ConvergenceScript, AReadOfSeveralKeysFindsOneWithoutAVersionOnAnyVoter) {
  const std::vector<std::string> keys = {"{0}new", "{0}old"};
  Statistics statistics;
  sim::Run run(GetParam(), statistics);
  Simulation simulation(run, {.datacenters = {{1, 1}}, .settings = settings_without_logs()}, keys);
  simulation.start_all();
  simulation.await_serving();
  // Each replica has one of the keys, as it may before adoption has ended.
  Machine& reader = simulation.cluster().machine(0);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Elements value = {simulation.history().new_element()};
    simulation.cluster().machine(i).server.image.entries[keys[i]] = {
        .version = {.stamp = Stamp::at(i == 0 ? run.unix_ms() : 0)},
        .expiry = kPersistent,
        .content = {value}};
    simulation.history().restart(keys[i], {value});
  }
  const Clients::Request* const read =
      simulation.clients().send(reader, {.keys = keys}, ring::Consistency::DcQuorum);
  simulation.settle();
  EXPECT_EQ(run.violation(), "");
  EXPECT_TRUE(read->has_succeeded());
}

TEST_P(ConvergenceScript, AnUpdateAvoidsALeaderThatMissedTheLastQuorum) {
  for (const Kind earlier : {Kind::Set, Kind::Get}) {
    Stage stage(GetParam());
    stage.simulation.faults().inject(Fault::Freeze, *stage.leader, Millis(10'000));
    stage.complete(*stage.second, earlier);
    const Clients::Request* const update = stage.simulation.clients().send(
        *stage.second, {.kind = Kind::Append, .keys = {stage.key}}, ring::Consistency::DcQuorum);
    stage.run.world().run_for(Millis(11'000));
    EXPECT_TRUE(update->has_succeeded());
    EXPECT_EQ(stage.finish(), "");
  }
}

TEST_P(ConvergenceScript, AnUpdateThatAnOverwriteHasOvertakenRunsAgain) {
  Stage stage(GetParam());
  stage.hook = [](Transmission& message) {
    message.delay += Millis(is_request(message, MessageType::Accept) ? 60 : 0);
  };
  const Clients::Request* const update = stage.simulation.clients().send(
      *stage.leader, {.kind = Kind::Append, .keys = {stage.key}}, ring::Consistency::DcQuorum);
  stage.run.world().run_for(Millis(20));
  stage.complete(*stage.second, Kind::Set);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(update->has_succeeded());
}

TEST_P(ConvergenceScript, AReturningLeaderWaitsUntilAllPeersHaveConnected) {
  Stage stage(GetParam());
  Cluster& cluster = stage.simulation.cluster();
  const std::size_t leader = stage.leader->address.machine;
  const std::size_t late = stage.third->address.machine;
  cluster.kill(*stage.leader);
  cluster.fabric().block(Fabric::Barrier::Connections, late, leader);
  cluster.start(*stage.leader);
  stage.run.world().run_for(Millis(300));
  bool has_led = false;
  stage.hook = [&](const Transmission& message) {
    has_led = has_led || (is_request(message, MessageType::Submit) && message.to == leader);
  };
  stage.complete(*stage.second, Kind::Append);
  EXPECT_FALSE(has_led);
  cluster.fabric().unblock(Fabric::Barrier::Connections, late, leader);
  stage.run.world().run_for(Millis(300));
  stage.complete(*stage.second, Kind::Append);
  EXPECT_TRUE(has_led);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(ConvergenceScript, OnlyOverwritesThatCrossEachOtherCountAsConflicts) {
  Stage stage(GetParam());
  const auto conflicts = [&] {
    stage.run.world().run_for(Millis(60));
    std::uint64_t sum = 0;
    for (const Machine* const machine : stage.simulation.cluster().members()) {
      sum += machine->engine()->report().counters.conflicts;
    }
    return sum;
  };
  for (Machine* const machine : {stage.second, stage.third}) {
    stage.complete(*machine, Kind::Set, Command::kKeepExpiry, ring::Consistency::DcOne);
    EXPECT_EQ(conflicts(), 0U);
  }
  stage.hook = [](Transmission& message) {
    message.delay += Millis(is_request(message, MessageType::Put) ? 30 : 0);
  };
  for (Machine* const machine : {stage.second, stage.third}) {
    stage.complete(*machine, Kind::Set, Command::kKeepExpiry, ring::Consistency::DcOne);
  }
  EXPECT_GE(conflicts(), 1U);
  EXPECT_EQ(stage.finish(), "");
}

TEST_P(ConvergenceScript, ALoggedWriteThatAnUnorderedOneOvertakesCountsAsAConflict) {
  LogStage stage(GetParam(), real_layout(1, 1));
  const auto write_in_both_datacenters = [&] {
    for (const MemberIndex seat : {0U, 1U}) {
      stage.ask(seat, Kind::Set);
      stage.run_for(Millis(300));
    }
    stage.heal(0, 1);
    stage.run_for(Millis(1'000));
    return stage.report(0).counters.conflicts + stage.report(1).counters.conflicts;
  };
  EXPECT_EQ(write_in_both_datacenters(), 0U);
  stage.cut(0, 1);
  EXPECT_EQ(write_in_both_datacenters(), 1U);
}

TEST_P(ConvergenceScript, AnOverwriteWithoutAQuorumCountsAsAWrite) {
  Stage stage(GetParam());
  Cluster& cluster = stage.simulation.cluster();
  cluster.kill(*stage.second);
  cluster.kill(*stage.third);
  stage.run.world().run_for(Millis(20));
  stage.complete(*stage.leader, Kind::Set);
  const Counters counters = stage.leader->engine()->report().counters;
  EXPECT_EQ(counters.writes_without_quorum, 1U);
  EXPECT_EQ(counters.direct_overwrites, 1U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ConvergenceScript, ::testing::Values(1U, 2U, 3U));
INSTANTIATE_TEST_SUITE_P(Seeds, WithOrWithoutLogs, ::testing::Values(1U, 2U, 3U, 4U));

}  // namespace
}  // namespace kvferry::convergence::sim::scripted_faults_test
