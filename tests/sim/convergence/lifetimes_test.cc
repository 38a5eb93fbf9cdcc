// Renewals of short lifetimes, on slow stores and between distant voters, cause no election and
// leave a ring able to survive any one death. The dead node then heals under that load. The rings
// have the real timeouts.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/convergence/describe.h"
#include "tests/sim/convergence/log_stage.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::convergence::sim::lifetimes_test {
namespace {

using base::Millis;
using Kind = Command::Kind;

constexpr Millis kVoterRoundTrip{150};
constexpr Millis kFsyncTimeMax{200};
constexpr Millis kLoadTimeMin{500};
constexpr Millis kLoadTimeMax{2'500};
constexpr Millis kWatchInterval{100};
constexpr std::size_t kVolatileKeys = 6;
/// More open requests for a key that expires would permit too many serial orders.
constexpr std::size_t kClientsPerKey = 5;
constexpr const char* kLastingKey = "{lasting}";

Layout random_layout(Run& run) {
  Layout layout = real_layout(run.one_of<std::size_t>({3, 3, 3, 5}));
  layout.stores_reorder = true;  // Only such a fake store keeps LogWork::deadline.
  return layout;
}

/// Each key has its own tag, which keeps the search for a serial order short.
std::vector<std::string> all_keys() {
  std::vector<std::string> keys;
  keys.reserve(kVolatileKeys + 1);
  for (std::size_t i = 0; i < kVolatileKeys; ++i) {
    keys.push_back("{" + std::to_string(i) + "}" + kVolatileMark);
  }
  keys.emplace_back(kLastingKey);
  return keys;
}

bool is_current_follower(const Machine* machine) {
  const Report report = machine->engine()->report();
  return std::ranges::any_of(report.ranges.at(0).replicas, [&](const auto& replica) {
    return replica.name == report.name && replica.role == RangeReplicaReport::Role::Follower;
  });
}

class LifetimesRun {
 public:
  LifetimesRun(std::uint64_t seed, Statistics& statistics)
      : run_(seed, statistics),
        simulation_(run_, random_layout(run_), all_keys()),
        cluster_(simulation_.cluster()),
        pause_max_(run_.one_of({40, 80})),
        life_max_ms_(run_.one_of<std::size_t>({400, 1'000, 1'500})),
        opaque_chance_(run_.one_of({0.0, 0.0, 0.1, 0.5})) {
    cluster_.fabric().add_hook([this](Transmission& message) { message.delay += distance_; });
  }

  /// Returns the first violation of an invariant.
  std::string play() {
    simulation_.start_all();
    if (simulation_.await_serving()) {
      slow_down();
      send_steadily();
      watch_healthy_ring();
      kill_one();
      await_service();
      await_healing();
      recover();
    }
    return run_.violation();
  }

 private:
  void slow_down() {
    if (run_.chance(0.3)) {
      run_.count("rings of distant voters");
      distance_ = kVoterRoundTrip / 2;
    }
    const base::Micros slowest = run_.one_of({Millis(30), kFsyncTimeMax});
    const bool are_equal = run_.chance(0.5);
    for (Machine* const machine : cluster_.members()) {
      machine->server.fsync_time = are_equal ? slowest : run_.up_to(slowest);
    }
  }

  Command random_command() {
    Command command{.keys = {simulation_.clients().keys()[run_.below(kVolatileKeys)]}};
    command.kind = run_.chance(opaque_chance_)
                       ? Kind::AppendOpaque
                       : run_.one_of({Kind::Append, Kind::Append, Kind::Renew, Kind::Get});
    if (command.kind == Kind::Renew || (command.is_append() && run_.chance(0.8))) {
      command.expiry = run_.unix_ms() + Millis(run_.below(life_max_ms_)).count();
    }
    return command;
  }

  const Clients::Request* send(Machine& machine, Command command) {
    return simulation_.clients().send(machine, std::move(command), ring::Consistency::DcQuorum);
  }

  /// A key has several clients, so it keeps changing while a follower fetches it.
  void send_steadily() {
    if (!is_loaded_) {
      return;
    }
    Command command = random_command();
    std::vector<const Clients::Request*>& open = open_[command.keys.front()];
    std::erase_if(open, [](const Clients::Request* request) { return !request->is_open(); });
    if (open.size() < kClientsPerKey) {
      if (const Clients::Request* const request = send(cluster_.any_member(), std::move(command))) {
        open.push_back(request);
        requests_.push_back(request);
      }
    }
    run_.world().after(run_.up_to(pause_max_), [this] { send_steadily(); });
  }

  std::uint64_t elections() {
    std::uint64_t sum = 0;
    for (const Machine* const machine : cluster_.members()) {
      const Counters counters = machine->engine()->report().counters;
      sum += counters.elections_won + counters.logs_founded;
    }
    return sum;
  }

  void watch_healthy_ring() {
    const std::uint64_t before = elections();
    const base::SteadyTime end =
        run_.now() + kLoadTimeMin + run_.up_to(kLoadTimeMax - kLoadTimeMin);
    while (run_.now() < end && !run_.has_failed()) {
      run_.world().run_for(run_.up_to(2 * kWatchInterval));
      if (std::ranges::none_of(cluster_.members(), is_current_follower)) {
        run_.fail("no follower can lead");
      }
    }
    if (elections() != before) {
      run_.fail("the load has caused an election");
    }
    for (const Clients::Request* const request : requests_) {
      if (request->outcome && !request->has_succeeded()) {
        run_.fail("the request <" + describe(request->command) + "> fails in a healthy ring");
      }
    }
    if (std::ranges::any_of(cluster_.members(),
                            [](const Machine* one) { return one->fetched_at.has_value(); })) {
      run_.count("rings whose followers fetched keys");
    }
  }

  void kill_one() {
    Machine* const leader = cluster_.leader();
    Machine& victim = leader != nullptr && run_.chance(0.6) ? *leader : cluster_.any_member();
    run_.count(&victim == leader ? "leaders killed" : "followers killed");
    cluster_.kill(victim, run_.chance(0.5));
  }

  /// Each survivor must acknowledge a write while the load goes on.
  void await_service() {
    std::vector<Machine*> waiting = cluster_.members();
    std::erase_if(waiting, [](const Machine* machine) { return machine->process == nullptr; });
    std::map<const Machine*, const Clients::Request*> writes;
    simulation_.await("a write through each survivor", [&] {
      std::erase_if(waiting, [&](Machine* machine) {
        const Clients::Request*& write = writes[machine];
        if (write == nullptr || (write->outcome && !write->has_succeeded())) {
          write = send(*machine, {.kind = Kind::Append, .keys = {kLastingKey}});
        }
        return write != nullptr && write->has_succeeded();
      });
      return waiting.empty() && cluster_.leader() != nullptr;
    });
  }

  /// A fake store restates no value, so the returning node needs a fetch for nearly each batch.
  void await_healing() {
    simulation_.start_all();
    simulation_.await("the healing under load", [this] {
      return std::ranges::all_of(cluster_.members(), [this](const Machine* machine) {
        return machine->process != nullptr &&
               machine->engine()->report().condition == Condition::Serving &&
               (machine == cluster_.leader() || is_current_follower(machine));
      });
    });
  }

  void recover() {
    is_loaded_ = false;
    distance_ = {};
    for (Machine* const machine : cluster_.members()) {
      machine->server.fsync_time = {};
    }
    simulation_.settle();
  }

  Run run_;
  Simulation simulation_;
  Cluster& cluster_;
  Millis pause_max_;
  std::size_t life_max_ms_;
  double opaque_chance_;
  Millis distance_{};
  bool is_loaded_ = true;
  std::vector<const Clients::Request*> requests_;
  std::map<std::string, std::vector<const Clients::Request*>> open_;  // By key.
};

class LifetimesSim : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(LifetimesSim, RenewalsCauseNoElectionAndTheRingSurvivesAnyOneDeath) {
  constexpr std::uint64_t kSeedsForAllEvents = 100;
  Statistics statistics;
  const std::uint64_t passed = kvferry::sim::run_seeds(GetParam(), [&](std::uint64_t seed) {
    EXPECT_EQ(LifetimesRun(seed, statistics).play(), "");
  });
  std::cout << passed << " seeds have passed, with these events:\n";
  for (const std::string_view event :
       {"rings of distant voters", "rings whose followers fetched keys", "leaders killed",
        "followers killed", "slow fsyncs", "requests checked for a serial order"}) {
    std::cout << "  " << event << ": " << statistics[event] << "\n";
    EXPECT_TRUE(passed < kSeedsForAllEvents || statistics[event] > 0) << event;
  }
}

INSTANTIATE_TEST_SUITE_P(Shards, LifetimesSim,
                         ::testing::Range<std::uint64_t>(0, kvferry::sim::kShards));

}  // namespace
}  // namespace kvferry::convergence::sim::lifetimes_test
