// GossipRing: machines that run the real membership and gossip over a simulated network.
//
// Everything that they tell each other passes through the bytes of the wire. Each machine has a
// clock of its own that may be wrong. Machine 3 is called "h3".
// Threads:   one.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ring/gossip/gossip.h"
#include "ring/gossip/membership.h"
#include "tests/sim/network.h"
#include "tests/sim/world.h"

namespace kvferry::sim {

/// Of the rings that stories are told of.
inline constexpr std::size_t kNodesMax = 60;
/// One round of gossip.
inline constexpr base::Millis kInterval{1000};

inline std::string host_of(std::size_t machine) {
  return "h" + std::to_string(machine);
}

inline std::size_t machine_of(std::string_view host) {
  return std::stoul(std::string(host.substr(1)));
}

class GossipRing {
 public:
  struct Machine {
    ring::SelfNode self;            // What it is configured to be.
    std::vector<ring::Seed> seeds;  // Whom it is configured to know.
    std::chrono::seconds clock_error{0};
    int timer_percent = 100;                    // How long its timers take.
    std::unique_ptr<ring::Membership> members;  // While it runs.
    std::unique_ptr<ring::Gossip> gossip;
  };

  GossipRing(World& world, std::size_t machines)
      : world_(world), network_(world, machines), machines_(machines) {}

  Machine& machine(std::size_t number) { return machines_[number]; }
  std::size_t size() const noexcept { return machines_.size(); }
  Network& network() noexcept { return network_; }

  ring::Moment now_at(std::size_t number) const {
    const auto since = world_.now().time_since_epoch();
    return {.steady = world_.now(),
            .wall = std::chrono::sys_seconds(std::chrono::seconds(1'800'000'000)) +
                    std::chrono::floor<std::chrono::seconds>(since) +
                    machines_[number].clock_error};
  }

  /// How long a timer that the machine sets to `time` takes.
  base::Micros real_time(std::size_t number, base::Micros time) const {
    return time * machines_[number].timer_percent / 100;
  }
  /// The calendar jumps to up to an hour beside the truth; timers run up to 5 % fast or slow.
  void skew_clock(std::size_t number) {
    constexpr std::array<std::size_t, 4> kErrors = {1, 3, 60, 3600};
    const std::size_t most = kErrors.at(world_.below(kErrors.size()));
    machines_[number].clock_error =
        std::chrono::seconds(world_.below(2 * most + 1)) - std::chrono::seconds(most);
    machines_[number].timer_percent = 95 + static_cast<int>(world_.below(11));
  }

  ring::Token draw_token() { return {.magnitude = static_cast<std::uint32_t>(world_.random())}; }
  /// Configures the machine as a node of that rack, with some token.
  void place(std::size_t number, std::size_t datacenter, std::size_t rack) {
    machines_[number].self = {.datacenter = "dc" + std::to_string(datacenter),
                              .rack = "rack" + std::to_string(rack),
                              .host = host_of(number),
                              .port = 8101,
                              .tokens = {draw_token()}};
  }
  ring::Seed seed_of(std::size_t number) const {
    const ring::SelfNode& self = machines_[number].self;
    return {self.host, self.port, self.rack, self.datacenter, self.tokens, {}};
  }

  /// Starts each machine with a clock of its own and a file that names all.
  void start_all_as_seeds() {
    for (std::size_t number = 0; number < size(); ++number) {
      for (std::size_t other = 0; other < size(); ++other) {
        machines_[number].seeds.push_back(seed_of(other));
      }
      skew_clock(number);
      start(number);
    }
  }
  void start(std::size_t number) {
    Machine& machine = machines_[number];
    const ring::Moment now = now_at(number);
    network_.start(number);
    machine.members = std::make_unique<ring::Membership>(
        machine.self, ring::MembershipOptions{.interval = kInterval}, now);
    machine.members->merge_seeds(machine.seeds, now);
    machine.gossip = std::make_unique<ring::Gossip>(*machine.members, kPayloadBytesMax);
    plan_round(number, world_.between(base::Micros(0), kInterval));
  }
  void stop(std::size_t number) {
    network_.stop(number);
    machines_[number].gossip.reset();
    machines_[number].members.reset();
  }

  std::uint64_t bytes_sent() const noexcept { return bytes_sent_; }

 private:
  static constexpr std::size_t kPayloadBytesMax = 16'384 - 64;

  void plan_round(std::size_t number, base::Micros delay) {
    world_.after(delay, [this, number, life = network_.life(number)] {
      if (network_.life(number) == life) {
        run_round(number);
        // Timers of real machines are late at times.
        plan_round(number, real_time(number, kInterval) +
                               world_.between(base::Micros(0), base::Millis(20)));
      }
    });
  }

  void run_round(std::size_t number) {
    const ring::GossipRound round =
        machines_[number].gossip->on_round(now_at(number), world_.random());
    for (const std::string& text : round.payloads) {
      const auto payload = std::make_shared<const std::string>(text);
      for (const ring::GossipAddress& target : round.targets) {
        const std::size_t to = machine_of(target.host);
        bytes_sent_ += payload->size();
        network_.send(number, to, Order::Any, [this, to, payload] {
          machines_[to].gossip->on_payload(*payload, now_at(to));
        });
      }
    }
  }

  World& world_;
  Network network_;
  std::vector<Machine> machines_;
  std::uint64_t bytes_sent_ = 0;
};

}  // namespace kvferry::sim
