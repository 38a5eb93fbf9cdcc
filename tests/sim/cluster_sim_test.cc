// What a client has been told stays true, whatever happens to machines and network. After a write
// was acknowledged at a safe level, a safe read gives that value, a newer one or an explicit error,
// and the value whenever the copies that acknowledged it can be reached.
//
// Stores keep no versions, which sets one limit: an earlier write that is still on its way over
// another connection may reach a copy after a later one. Where writers race so, an older value is
// accepted if, and only if, the history of a store shows just that (docs/dynomite.md).
#include <algorithm>
#include <array>
#include <iostream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/cluster.h"
#include "tests/sim/seed_runs.h"
#include "tests/support/temp_folder.h"

namespace kvferry::sim::cluster_sim_test {

using ring::Consistency;

/// What stories have come across: a check that never applies proves nothing.
struct Coverage {
  std::uint64_t reads = 0;      // At a safe level, after an acknowledged write. Of these:
  std::uint64_t owed = 0;       // Had to give the very value.
  std::uint64_t refused = 0;    // Were told an error.
  std::uint64_t overtaken = 0;  // Gave an older value, of racing writers.
  std::size_t nodes_max = 0;
};

/// What clients do with a cluster, and what they see. Values are the numbers of their writes.
class ClusterStory {
 public:
  ClusterStory(std::uint64_t seed, Coverage& coverage)
      : world_(seed), cluster_(world_, draw_shape()), coverage_(coverage) {
    coverage_.nodes_max = std::max(coverage_.nodes_max, cluster_.size());
    for (const Writers writers : {Writers::OneConnection, Writers::InTurns, Writers::Racing}) {
      add_key(writers,
              world_.chance(0.7) ? Consistency::DcSafeQuorum : Consistency::DcEachSafeQuorum);
    }
    add_key(Writers::Racing, world_.chance(0.5) ? Consistency::DcOne : Consistency::DcQuorum);
  }

  /// Returns a number that depends on all the chance that was used.
  std::uint64_t run() {
    for (int step = 0; step < kSteps; ++step) {
      if (world_.chance(0.08)) {
        cause_trouble();
      }
      Key& key = keys_[world_.below(keys_.size())];
      if (world_.chance(0.35)) {
        write(key);
      } else {
        read(key);
      }
      world_.run_for(world_.between(base::Micros(0), base::Millis(world_.chance(0.3) ? 1 : 120)));
    }
    calm_down();
    expect_that_all_keys_are_served();
    cluster_.expect_that_all_were_answered_once();
    cluster_.expect_that_missed_writes_were_counted();
    return world_.random();
  }

 private:
  static constexpr int kSteps = 300;
  static constexpr std::size_t kDatacentersMax = 3;
  static constexpr std::size_t kRacksMax = 5;
  static constexpr base::Millis kDelayMax{1500};

  enum class Writers : std::uint8_t {
    OneConnection,  // To one node, without waiting for answers.
    InTurns,        // Through any node, when nothing of the write before is on its way any more.
    Racing,         // Through any node, at any time.
  };

  struct Key {
    std::string name;
    Writers writers = Writers::OneConnection;
    Consistency level = Consistency::DcSafeQuorum;
    const Operation* last = nullptr;  // The last write that was begun.
    /// The newest write that readers in each datacenter can count on.
    std::array<const Operation*, kDatacentersMax> promised{};
  };

  static std::uint64_t value_of(const Operation* write) {
    return write == nullptr ? 0 : write->value;
  }

  Cluster::Shape draw_shape() {
    return {.datacenters = 1 + world_.below(kDatacentersMax),
            .racks = 1 + world_.below(kRacksMax),
            .nodes = 1 + world_.below(kNodesMax / kDatacentersMax / kRacksMax)};
  }
  std::size_t draw_machine() { return world_.below(cluster_.size()); }
  Network& network() { return cluster_.ring().network(); }

  void add_key(Writers writers, Consistency level) {
    keys_.push_back({.name = std::to_string(world_.random()), .writers = writers, .level = level});
  }

  void write(Key& key) {
    const bool stays = key.writers == Writers::OneConnection && key.last != nullptr;
    const bool waits = key.writers == Writers::InTurns && key.last != nullptr &&
                       key.last->quiet_at >= world_.now();
    const std::size_t machine = stays ? key.last->machine : draw_machine();
    if (waits || !network().is_up(machine)) {
      return;
    }
    key.last = &cluster_.ask({.machine = machine,
                              .key = key.name,
                              .value = value_of(key.last) + 1,
                              .level = key.level,
                              .order = order_of(key),
                              .done = [this, &key](const Operation& done) { promise(key, done); }});
  }
  static Order order_of(const Key& key) {
    return key.writers == Writers::OneConnection ? Order::Kept : Order::Any;
  }

  void promise(Key& key, const Operation& write) {
    for (std::size_t datacenter = 0; datacenter < kDatacentersMax; ++datacenter) {
      const bool is_covered = write.level == Consistency::DcEachSafeQuorum ||
                              (write.level == Consistency::DcSafeQuorum &&
                               datacenter == cluster_.datacenter_of(write.machine));
      if (write.is_good() && is_covered && write.value > value_of(key.promised.at(datacenter))) {
        key.promised.at(datacenter) = &write;
      }
    }
  }

  /// Through any node; null when that one does not run.
  const Operation* read(const Key& key) {
    const std::size_t machine = draw_machine();
    if (!network().is_up(machine)) {
      return nullptr;
    }
    const bool asks_less = key.level == Consistency::DcEachSafeQuorum && world_.chance(0.7);
    const Operation* const promised = key.promised.at(cluster_.datacenter_of(machine));
    return &cluster_.ask({.machine = machine,
                          .key = key.name,
                          .level = asks_less ? Consistency::DcSafeQuorum : key.level,
                          .order = Order::Any,
                          .done = [this, &key, promised](const Operation& done) {
                            if (promised != nullptr) {
                              check(key, *promised, done);
                            }
                          }});
  }

  /// `write` was acknowledged before `read` began.
  void check(const Key& key, const Operation& write, const Operation& read) {
    ++coverage_.reads;
    const Machines witnesses = witnesses_of(write, read);
    const std::vector<std::uint64_t> later = written_over(write, witnesses);
    if ((witnesses & read.unreachable).none() && later.empty()) {
      ++coverage_.owed;
      EXPECT_EQ(read.reply, reply_with(write.value)) << "all that acknowledged could be reached";
    } else if (!read.is_good()) {
      ++coverage_.refused;
      EXPECT_TRUE(ring::is_error_of_node(read.reply) || read.reply == Cluster::kStoreError)
          << read.reply;
    } else if (const std::uint64_t value = value_in(read.reply); value < write.value) {
      ++coverage_.overtaken;
      EXPECT_TRUE(key.writers == Writers::Racing && std::ranges::count(later, value) != 0)
          << "a key has gone back from " << write.value << " to " << value;
    } else {
      EXPECT_LE(value, key.last->value);
    }
  }

  /// The copies that acknowledged `write`, as far as `read` may ask them.
  Machines witnesses_of(const Operation& write, const Operation& read) const {
    Machines witnesses = write.acknowledged;
    for (std::size_t machine = 0; machine < cluster_.size(); ++machine) {
      if (read.level == Consistency::DcSafeQuorum &&
          cluster_.datacenter_of(machine) != cluster_.datacenter_of(read.machine)) {
        witnesses.reset(machine);
      }
    }
    return witnesses;
  }

  /// The values that `witnesses` were given after that of `write`.
  std::vector<std::uint64_t> written_over(const Operation& write, const Machines& witnesses) {
    std::vector<std::uint64_t> later;
    for (std::size_t machine = 0; machine < cluster_.size(); ++machine) {
      if (witnesses[machine]) {
        const std::vector<std::uint64_t>& values = cluster_.history(machine, write.key);
        later.insert(later.end(), std::ranges::find(values, write.value) + 1, values.end());
      }
    }
    return later;
  }

  void cause_trouble() {
    const std::size_t machine = draw_machine();
    switch (world_.below(12)) {
      case 0:
        network().split([&](std::size_t) { return world_.below(2); });
        break;
      case 1:
        network().split(
            [&](std::size_t i) { return cluster_.rack_of(i) == cluster_.rack_of(machine); });
        break;
      case 2:
        network().split([&](std::size_t i) { return cluster_.datacenter_of(i); });
        break;
      case 3:
        network().deafen(machine);
        break;
      case 4:
        network().set_weather({.delay_max = world_.between(base::Millis(1), kDelayMax),
                               .loss = static_cast<double>(world_.below(4)) / 10});
        break;
      case 5:
        cluster_.set_store_errors(static_cast<double>(world_.below(3)) / 10);
        break;
      case 6:
        cluster_.ring().skew_clock(machine);
        break;
      case 7:
      case 8:
        restart(machine);
        break;
      case 9:
        network().set_weather({});
        break;
      default:
        network().heal();
    }
  }

  void restart(std::size_t machine) {
    if (network().is_up(machine)) {
      cluster_.ring().stop(machine);
      world_.after(world_.between(base::Millis(1), 2 * kDelayMax),
                   [this, machine] { cluster_.ring().start(machine); });
    }
  }

  /// Afterwards all machines run, and what was on its way has arrived or was given up.
  void calm_down() {
    network().heal();
    network().set_weather({});
    cluster_.set_store_errors(0);
    world_.run_for(3 * kDelayMax);
  }

  void expect_that_all_keys_are_served() {
    constexpr base::Millis kCalmAnswer{20};
    for (Key& key : keys_) {
      write(key);
      world_.run_for(kCalmAnswer);
      EXPECT_EQ(key.last->reply, "+OK\r\n");
      const Operation* const last_read = read(key);
      ASSERT_NE(last_read, nullptr);
      world_.run_for(kCalmAnswer);
      EXPECT_EQ(last_read->reply, reply_with(key.last->value));
    }
  }

  World world_;
  Cluster cluster_;
  Coverage& coverage_;
  std::vector<Key> keys_;
};

class ClusterSim : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(ClusterSim, KeepsAcknowledgedWritesAndAnswersEachRequestOnce) {
  Coverage seen;
  const std::uint64_t seeds =
      run_seeds(GetParam(), [&](std::uint64_t seed) { ClusterStory(seed, seen).run(); });
  std::cout << seeds << " seeds, up to " << seen.nodes_max << " nodes, " << seen.reads
            << " safe reads: " << seen.owed << " owed the value, " << seen.refused << " refused, "
            << seen.overtaken << " overtaken\n";
  if (seeds >= 500) {
    EXPECT_EQ(seen.nodes_max, kNodesMax);
    EXPECT_GT(seen.owed, seen.reads / 10);
    EXPECT_GT(seen.refused, seen.reads / 10);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ClusterSim, ::testing::Range(std::uint64_t{0}, kShards));

TEST(Simulation, DependsOnItsSeedAlone) {
  Coverage seen;
  EXPECT_EQ(ClusterStory(7, seen).run(), ClusterStory(7, seen).run());
  EXPECT_NE(ClusterStory(7, seen).run(), ClusterStory(8, seen).run());
}

TEST(SimulationDeathTest, TellsAndKeepsTheSeedOfARunThatAborts) {
  const test::TempFolder folder;
  const auto file = std::filesystem::path(folder.path()) / "seeds.txt";
  const auto run = [&] {
    const SeedReport report(12345, "Suite", file);
    std::abort();
  };
  EXPECT_DEATH(run(), "KVFERRY_SIM_SEED=12345");
  std::set<std::uint64_t> kept;
  read_seeds(file, kept);
  EXPECT_EQ(kept, std::set<std::uint64_t>{12345});
}

}  // namespace kvferry::sim::cluster_sim_test
