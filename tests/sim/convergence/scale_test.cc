// Large rings in three datacenters, with the default times. Every node has five partners.
//
// KVFERRY_SLOW=1 raises the size from 48 to 300 nodes, and KVFERRY_SIM_NODES sets any multiple
// of 6. bench/ring_idle.py reads the lines that begin with "idle".
#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/random_run.h"
#include "tests/sim/convergence/simulation.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::convergence::sim::scale_test {
namespace {

using base::Millis;
using base::Seconds;
using Barrier = Fabric::Barrier;

constexpr std::size_t kRacks = 6;
constexpr std::size_t kNodesDefault = 48;
constexpr const char* kKey = "{0}a";
constexpr Seconds kOutage{3};

std::size_t large_size() {
  if (const char* const nodes = std::getenv("KVFERRY_SIM_NODES")) {
    return std::max<std::size_t>(std::strtoul(nodes, nullptr, 10) / kRacks, 2) * kRacks;
  }
  const char* const slow = std::getenv("KVFERRY_SLOW");
  return slow != nullptr && std::string_view(slow) == "1" ? 300 : kNodesDefault;
}

Layout layout_of(std::size_t nodes, std::size_t distant_statuses) {
  const std::size_t width = nodes / kRacks;
  Layout layout{.datacenters = {{width, width, width}, {width, width}, {width}},
                .settings = {.distant_statuses = distant_statuses, .segment_bits = 4},
                .has_even_tokens = true};
  layout.settings.options.is_on = true;
  layout.settings.options.ordering_datacenter = "dc0";
  return layout;
}

struct Traffic {
  double messages = 0;
  double bytes = 0;
};

/// With `distant_statuses` at 0, no test can pass merely because the rotation has come round.
class LargeRing {
 public:
  explicit LargeRing(std::size_t nodes, std::size_t distant_statuses = Settings().distant_statuses)
      : simulation(run, layout_of(nodes, distant_statuses), {kKey}) {
    cluster.fabric().add_hook([this](Transmission& message) {
      ++sent_.messages;
      sent_.bytes += static_cast<double>(message.payload.size());
      // Messages arrive in batches, as they do in one iteration of a real event loop.
      constexpr Millis kBatch{2};
      const auto arrival = run.now().time_since_epoch() + message.delay;
      message.delay += std::chrono::floor<base::Micros>(kBatch - (arrival % kBatch));
    });
    simulation.start_all();
    rest();
  }

  void run_for(Millis time) { run.world().run_for(time); }
  void rest() {
    simulation.await_serving();
    run_for(Seconds(8));
  }

  /// Returns what the average node sends in a second.
  Traffic measure_idle() {
    constexpr Seconds kTime{20};
    const std::size_t nodes = cluster.members().size();
    const double node_seconds = static_cast<double>(nodes) * static_cast<double>(kTime.count());
    sent_ = {};
    const std::clock_t began = std::clock();
    run_for(kTime);
    const double cpu_ms = 1e3 * static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
    const Traffic rate{sent_.messages / node_seconds, sent_.bytes / node_seconds};
    std::cout << "idle nodes=" << nodes << " messages=" << rate.messages << " bytes=" << rate.bytes
              << " cpu_ms=" << cpu_ms / node_seconds << "\n";
    return rate;
  }

  Machine& leader() {
    const std::vector<Machine*> owners = cluster.owners_of(kKey);
    const auto found = std::ranges::find_if(owners, [](const Machine* owner) {
      const Report report = owner->engine()->report();
      return std::ranges::count(report.ranges, report.name, &RangeReport::leader) != 0;
    });
    KVF_CHECK(found != owners.end());
    return **found;
  }

  /// Returns a node of the ordering datacenter that is no partner of the key's owners.
  Machine& stranger() {
    return cluster.machine(cluster.owners_of(kKey).front()->address.machine == 0 ? 1 : 0);
  }

  std::int64_t millis_until(const std::string& what, const std::function<bool()>& is_reached) {
    const base::SteadyTime began = run.now();
    simulation.await(what, is_reached, Millis(10));
    return std::chrono::ceil<Millis>(run.now() - began).count();
  }

  std::uint64_t count_elections() {
    std::uint64_t won = 0;
    for (const Machine* const owner : cluster.owners_of(kKey)) {
      won += owner->engine() == nullptr ? 0 : owner->engine()->report().counters.elections_won;
    }
    return won;
  }

  /// The time counts from the end of an election, if one takes place, because only partners take
  /// part in it, and chance decides its length.
  std::int64_t millis_to_write() {
    base::SteadyTime began = run.now();
    std::uint64_t elections = count_elections();
    const Clients::Request* const request = simulation.clients().send(
        stranger(), {.kind = Command::Kind::Append, .keys = {kKey}}, ring::Consistency::DcQuorum);
    const std::int64_t took = millis_until("a reply", [&] {
      const std::uint64_t won = count_elections();
      began = std::exchange(elections, won) != won ? run.now() : began;
      return request->outcome.has_value();
    });
    EXPECT_TRUE(request->has_succeeded());
    EXPECT_LE(took, 1'200) << "which allows for one split vote";
    return std::chrono::ceil<Millis>(run.now() - began).count();
  }

  void inject(Fault fault) { simulation.faults().inject(fault, leader(), kOutage); }
  void block(Barrier barrier, const Machine& from, const Machine& to) {
    cluster.fabric().block(barrier, from.address.machine, to.address.machine);
    run.world().after(kOutage, [this, barrier, &from, &to] {
      cluster.fabric().unblock(barrier, from.address.machine, to.address.machine);
    });
  }

  std::string finish() {
    run_for(kOutage);
    simulation.start_all();
    // A link to a process that has died silently lasts until its timeout, and `status` says so.
    simulation.await("a healthy status", [this] {
      return std::ranges::all_of(cluster.members(), [](const Machine* machine) {
        return machine->engine()->report().blocked_by.empty();
      });
    });
    simulation.settle();
    simulation.probe();
    return run.violation();
  }

  Statistics statistics;
  Run run{1, statistics};
  Simulation simulation;
  Cluster& cluster = simulation.cluster();

 private:
  Traffic sent_;
};

bool counts_on(const Machine& observer, const Machine& member) {
  return std::ranges::any_of(observer.engine()->peers(), [&](const PeerView& peer) {
    return peer.id == member.id && peer.is_responsive;
  });
}

bool reads_from(const Machine& observer, const Machine& member) {
  return std::ranges::count(observer.process->routing().incomplete, member.id) == 0;
}

TEST(Scale, IdleTrafficDoesNotGrowWithTheRing) {
  const Traffic only_partners = LargeRing(kRacks).measure_idle();
  const Traffic medium = LargeRing(24).measure_idle();
  EXPECT_LE(medium.messages, 1.5 * only_partners.messages);
  EXPECT_LE(medium.bytes, 2 * only_partners.bytes);

  LargeRing ring(large_size());
  const auto expect_no_growth = [&] {
    const Traffic large = ring.measure_idle();
    EXPECT_LE(large.messages, 1.02 * medium.messages);
    EXPECT_LE(large.bytes, 1.02 * medium.bytes);
  };
  expect_no_growth();
  // Neither past requests nor a member that stays away keep the ring busy.
  ring.cluster.kill(ring.leader(), false);
  EXPECT_LE(ring.millis_to_write(), 100);
  ring.run_for(Seconds(15));
  expect_no_growth();
  EXPECT_EQ(ring.finish(), "");
}

TEST(Scale, TheVaryingLagOfASiteIsNoNewsForAllMembers) {
  constexpr int kWrites = 100;
  std::size_t statuses = 0;
  LargeRing ring(24);
  const std::size_t leader = ring.leader().address.machine;
  ring.cluster.fabric().add_hook([&](Transmission& message) {
    if (message.from == leader && message.type == MessageType::Status && !message.is_reply) {
      ++statuses;
    }
    // The second half of the nodes forms the other two sites.
    if (message.type == MessageType::Log && message.to >= 12) {
      message.delay += Millis(150);
    }
  });
  const auto count_statuses = [&](bool is_writing) {
    statuses = 0;
    for (int i = 0; i < kWrites; ++i) {
      if (is_writing) {
        ring.simulation.clients().send(ring.cluster.machine(leader),
                                       {.kind = Command::Kind::Append, .keys = {kKey}},
                                       ring::Consistency::DcQuorum);
      }
      ring.run_for(Millis(130));
    }
    return static_cast<double>(statuses);
  };
  const double idle = count_statuses(false);
  EXPECT_GT(idle, 0);
  EXPECT_LE(count_statuses(true), 1.3 * idle);
  EXPECT_EQ(ring.finish(), "");
}

TEST(Scale, AStrangersClientWaitsNoLongerForAFailedLeaderThanIfAllNodesWereAsked) {
  const std::map<std::string, std::function<void(LargeRing&)>> faults = {
      {"killed", [](LargeRing& ring) { ring.cluster.kill(ring.leader()); }},
      {"without power", [](LargeRing& ring) { ring.cluster.kill(ring.leader(), false); }},
      {"frozen", [](LargeRing& ring) { ring.inject(Fault::Freeze); }},
      {"isolated", [](LargeRing& ring) { ring.inject(Fault::Isolation); }},
      {"store down", [](LargeRing& ring) { ring.inject(Fault::StoreOutage); }},
      {"store emptied", [](LargeRing& ring) { ring.inject(Fault::StoreRestartEmpty); }},
      {"deaf",
       [](LargeRing& ring) { ring.block(Barrier::Packets, ring.stranger(), ring.leader()); }},
      {"mute",
       [](LargeRing& ring) { ring.block(Barrier::Packets, ring.leader(), ring.stranger()); }}};
  for (const auto& [name, fault] : faults) {
    for (const bool was_busy : {false, true}) {
      SCOPED_TRACE(name + (was_busy ? ", busy" : ", idle"));
      const auto wait_with = [&, &fail = fault](std::size_t distant_statuses) {
        LargeRing ring(2 * kRacks, distant_statuses);
        if (was_busy) {
          ring.millis_to_write();
        }
        fail(ring);
        const std::int64_t took = ring.millis_to_write();
        EXPECT_EQ(ring.finish(), "");
        return took;
      };
      // The two runs differ in the phases of their timers.
      EXPECT_LE(wait_with(0),
                std::min<std::int64_t>(1'000,
                                       wait_with(kRacks) + LogTuning().heartbeat_interval.count()));
    }
  }
}

TEST(Scale, IdleStrangersNoticeASilentFailure) {
  LargeRing ring(24, 0);
  Machine& victim = ring.leader();
  for (Machine* const machine : {ring.cluster.owners_of(kKey).back(), &victim}) {
    ring.cluster.kill(*machine, false);
    EXPECT_LE(ring.millis_until("suspicion", [&] { return !counts_on(ring.stranger(), *machine); }),
              machine == &victim ? 2'600 : 3'200);
  }
  EXPECT_EQ(ring.finish(), "");
}

TEST(Scale, TheRotationFindsNodesThatFailWithAllTheirPartners) {
  LargeRing ring(30);
  const std::vector<Machine*> owners = ring.cluster.owners_of(kKey);
  for (Machine* const owner : owners) {
    ring.cluster.kill(*owner, false);
  }
  ring.run_for(Seconds(4));
  for (const Machine* const owner : owners) {
    EXPECT_FALSE(counts_on(ring.stranger(), *owner));
  }
  EXPECT_EQ(ring.finish(), "");
}

TEST(Scale, StrangersLearnThatAStoreIsFullAndThatItHasRoomAgain) {
  LargeRing ring(24, 0);
  const Machine& full = ring.leader();
  const Machine& idle = *ring.cluster.members().at(ring.stranger().address.machine + 4);
  ring.inject(Fault::StoreFull);
  ring.millis_to_write();
  ring.millis_until("avoidance", [&] { return !reads_from(idle, full); });
  ring.millis_until("the return", [&] { return reads_from(idle, full); });
  EXPECT_EQ(ring.finish(), "");
}

TEST(Scale, ANodeAsksAStrangerThatCannotConnectToIt) {
  LargeRing ring(24, 0);
  const Machine& leader = ring.leader();
  ring.block(Barrier::Connections, leader, ring.stranger());
  ring.inject(Fault::StoreOutage);
  EXPECT_LE(ring.millis_until("avoidance", [&] { return !reads_from(ring.stranger(), leader); }),
            2'100);
  EXPECT_EQ(ring.finish(), "");
}

TEST(Scale, NodesFollowAStepOfAllClocks) {
  LargeRing ring(24, 0);
  for (Machine* const machine : ring.cluster.members()) {
    machine->clock_offset_ms += 60'000;
  }
  ring.run_for(Seconds(3));
  for (const Machine* const machine : ring.cluster.members()) {
    EXPECT_EQ(machine->process->routing().clock_correction_ms, 0);
  }
}

TEST(Scale, TheHorizonAdvancesAndNoStrangerSeemsBehind) {
  LargeRing ring(36, 1);
  ring.run_for(Seconds(90));
  const Report report = ring.stranger().engine()->report();
  // That is the horizon's lag, one rotation, and three repair intervals.
  EXPECT_LE(report.horizon_age_seconds.value_or(1e9), 60 + 30 + 30);
  for (const MemberReport& member : report.members) {
    EXPECT_LE(member.behind_seconds.value_or(1e9), 20) << member.name;
  }
}

class SparseSim : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(SparseSim, KeepsThePromisesUnderFaults) {
  constexpr std::uint64_t kStride = 7;  // These runs cost several times as much as the others.
  Statistics statistics;
  kvferry::sim::run_seeds(GetParam(), [&](std::uint64_t seed) {
    if (seed % kStride == 0) {
      EXPECT_EQ(run_random_sparse(seed, statistics), "");
    }
  });
}

INSTANTIATE_TEST_SUITE_P(Shards, SparseSim,
                         ::testing::Range(std::uint64_t{0}, kvferry::sim::kShards));

}  // namespace
}  // namespace kvferry::convergence::sim::scale_test
