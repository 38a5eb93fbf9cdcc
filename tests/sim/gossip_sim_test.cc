// Whatever happens to a ring, soon after it is over all nodes know the same.
#include <algorithm>
#include <array>
#include <cmath>
#include <iostream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/gossip_ring.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::sim::gossip_sim_test {
namespace {

using ring::NodeState;

/// Returns the number of gossip rounds within which `nodes` connected nodes agree on the owner of a
/// token that several nodes claim. If any of those is still running, a running one owns the token.
int takeover_rounds_max(std::size_t nodes) {
  return (3 * ring::gossip_rounds_max(nodes)) + ring::kSilentRounds;
}

/// What a seed does to a ring of up to 60 nodes.
class GossipStory {
 public:
  explicit GossipStory(std::uint64_t seed)
      : world_(seed), nodes_(draw_size()), ring_(world_, nodes_ + 1 + nodes_ / 4) {
    for (std::size_t i = 0; i < ring_.size(); ++i) {
      configure(i);
    }
  }

  std::size_t nodes() const noexcept { return nodes_; }
  /// Some token had two nodes, one after the other.
  bool has_rivals() const noexcept { return has_rivals_; }

  void live_through_trouble() {
    for (std::size_t i = 0; i < nodes_; ++i) {
      world_.after(world_.between(base::Micros(0), std::chrono::seconds(5)),
                   [this, i] { ring_.start(i); });
    }
    const std::size_t seconds = 15 + world_.below(30);
    for (std::size_t i = 0; i < seconds; ++i) {
      world_.run_for(std::chrono::seconds(1));
      if (i >= 5 && world_.chance(0.4)) {
        cause_trouble();
      }
    }
  }

  /// No more losses and cuts; who was to come back is there.
  void calm_down() {
    ring_.network().heal();
    ring_.network().set_weather({});
    while (!returning_.empty()) {
      bring_one_back();
    }
  }

  void run_rounds(int count) { world_.run_for(count * std::chrono::seconds(1)); }

  /// What the node on `machine` knows, as text: each token, who has it, and the state of those that
  /// run and use it. (Of others each finds out for itself that they are silent.)
  std::string knowledge_of(std::size_t machine) {
    std::vector<std::string> lines;
    const auto& members = *ring_.machine(machine).members;
    for (const dnode::GossipRecord& record : members.all_records(ring_.now_at(machine))) {
      std::string line(record.dc);
      line.append(1, '/').append(record.rack).append(1, '/').append(std::to_string(record.token));
      line.append(1, ' ').append(record.host).append(1, ' ');
      if (is_claimed(record)) {
        line += dnode::name_of(record.state);
      }
      lines.push_back(std::move(line));
    }
    std::ranges::sort(lines);
    std::string text;
    for (const std::string& line : lines) {
      text += line + "\n";
    }
    return text;
  }

  /// Machines that run and sit on their tokens.
  std::vector<std::size_t> seated() {
    std::vector<std::size_t> machines;
    for (std::size_t i = 0; i < ring_.size(); ++i) {
      if (is_seated(i)) {
        machines.push_back(i);
      }
    }
    return machines;
  }

  void expect_that_all_know_the_same() {
    const std::vector<std::size_t> machines = seated();
    ASSERT_FALSE(machines.empty());
    const std::string expected = knowledge_of(machines.front());
    for (const std::size_t machine : machines) {
      ASSERT_EQ(knowledge_of(machine), expected) << "h" << machine << " and h" << machines.front();
    }
    for (std::size_t i = 0; i < ring_.size(); ++i) {
      if (ring_.network().is_up(i) && !is_seated(i)) {
        expect_that_another_one_sits_there(i, machines.front());
      }
    }
  }

  void expect_that_all_see_who_lives() {
    for (const std::size_t machine : seated()) {
      for (const ring::Member& member : ring_.machine(machine).members->snapshot()->members) {
        ASSERT_EQ(member.is_alive && member.state != NodeState::Down, lives(member))
            << "h" << machine << " of " << member.host;
      }
    }
  }

 private:
  static constexpr base::Millis kDelayMax{8000};

  /// 2 to 60, small ones more often: they are quick, and have most of the odd cases.
  std::size_t draw_size() {
    const double share = static_cast<double>(world_.below(101)) / 100;
    return static_cast<std::size_t>(
        std::lround(2 * std::pow(kNodesMax / 2.0, share * share * share)));
  }

  void configure(std::size_t number) {
    GossipRing::Machine& machine = ring_.machine(number);
    ring_.place(number, number % 2, number % 3);
    ring_.skew_clock(number);
    if (world_.chance(0.1)) {
      machine.self.tokens.push_back(ring_.draw_token());
    }
    // The first machine is the one that all know; it is never taken away for good.
    machine.seeds.push_back(ring_.seed_of(0));
    if (number > 1 && world_.chance(0.5)) {
      machine.seeds.push_back(ring_.seed_of(1 + world_.below(number - 1)));
    }
  }

  bool is_seated(std::size_t machine) {
    return ring_.network().is_up(machine) &&
           ring_.machine(machine).members->snapshot()->self() != nullptr;
  }

  /// A machine may run without a token, or in another rack than a list of seeds says.
  bool lives(const ring::Member& member) {
    const std::size_t machine = machine_of(member.host);
    const ring::SelfNode& self = ring_.machine(machine).self;
    return is_seated(machine) && self.rack == member.rack && self.datacenter == member.datacenter;
  }

  void expect_that_another_one_sits_there(std::size_t loser, std::size_t witness) {
    const std::uint32_t token = ring_.machine(loser).self.tokens.front().magnitude;
    for (const dnode::GossipRecord& record :
         ring_.machine(witness).members->all_records(ring_.now_at(witness))) {
      if (record.token == token) {
        EXPECT_TRUE(is_seated(machine_of(record.host)))
            << "h" << loser << " has lost its token to " << record.host << ", which is not there";
      }
    }
  }

  bool is_claimed(const dnode::GossipRecord& record) {
    const std::size_t holder = machine_of(record.host);
    const auto& tokens = ring_.machine(holder).self.tokens;
    return ring_.network().is_up(holder) &&
           std::ranges::count(tokens, record.token, &ring::Token::magnitude) != 0;
  }

  void cause_trouble() {
    const std::size_t machine = world_.below(nodes_);
    switch (world_.below(12)) {
      case 0:
        ring_.network().split([&](std::size_t) { return world_.below(3); });
        break;
      case 1:
        ring_.network().heal();
        break;
      case 2:
        ring_.network().set_weather({.delay_max = world_.between(base::Millis(1), kDelayMax),
                                     .loss = static_cast<double>(world_.below(6)) / 10});
        break;
      case 3:
        ring_.skew_clock(machine);
        break;
      case 4:
        stop_for_a_while(machine, false);
        break;
      case 5:
        stop_for_a_while(machine, true);
        break;
      case 6:
        take_away(machine);
        break;
      case 7:
        replace(machine);
        break;
      case 8:
      case 9:
        bring_one_back();
        break;
      case 10:
        ring_.network().deafen(machine);
        break;
      default:
        change_state(machine);
    }
  }

  void stop_for_a_while(std::size_t machine, bool changes_token) {
    if (!ring_.network().is_up(machine)) {
      return;
    }
    ring_.stop(machine);
    returning_.push_back(machine);
    if (changes_token) {
      ring_.machine(machine).self.tokens = {ring_.draw_token()};
    }
  }

  void bring_one_back() {
    if (!returning_.empty()) {
      const std::size_t machine = returning_.front();
      returning_.erase(returning_.begin());
      ring_.start(machine);
    }
  }

  void take_away(std::size_t machine) {
    if (machine != 0 && ring_.network().is_up(machine)) {
      ring_.stop(machine);
      std::erase(returning_, machine);
    }
  }

  /// A spare machine takes over the tokens of another one, which may still run.
  void replace(std::size_t machine) {
    const std::size_t spare = nodes_ + spares_used_;
    const bool is_there =
        ring_.network().is_up(machine) || std::ranges::count(returning_, machine) != 0;
    if (machine == 0 || spare == ring_.size() || !is_there) {
      return;
    }
    ++spares_used_;
    if (world_.chance(0.6)) {
      take_away(machine);
      std::erase(returning_, machine);
    }
    has_rivals_ = true;
    ring::SelfNode& self = ring_.machine(spare).self;
    const std::string host = self.host;
    self = ring_.machine(machine).self;
    self.host = host;
    ring_.start(spare);
  }

  void change_state(std::size_t machine) {
    constexpr std::array<NodeState, 4> kStates = {NodeState::Standby, NodeState::WritesOnly,
                                                  NodeState::Resuming, NodeState::Normal};
    if (ring_.network().is_up(machine)) {
      ring_.machine(machine).members->set_state(kStates.at(world_.below(kStates.size())),
                                                ring_.now_at(machine));
    }
  }

  World world_;
  std::size_t nodes_;
  GossipRing ring_;
  std::size_t spares_used_ = 0;
  std::vector<std::size_t> returning_;
  bool has_rivals_ = false;
};

class GossipSim : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(GossipSim, ConvergesWithinTheStatedNumberOfRounds) {
  std::size_t nodes_max = 0;
  const std::uint64_t seeds = run_seeds(GetParam(), [&](std::uint64_t seed) {
    GossipStory story(seed);
    nodes_max = std::max(nodes_max, story.nodes());
    story.live_through_trouble();
    story.calm_down();
    if (story.has_rivals()) {
      story.run_rounds(takeover_rounds_max(story.nodes()));
    } else {
      story.run_rounds(ring::gossip_rounds_max(story.nodes()));
      story.expect_that_all_know_the_same();
      story.run_rounds(ring::kSilentRounds);
    }
    story.expect_that_all_know_the_same();
    story.expect_that_all_see_who_lives();
  });
  std::cout << seeds << " seeds, up to " << nodes_max << " nodes\n";
}

INSTANTIATE_TEST_SUITE_P(Seeds, GossipSim, ::testing::Range(std::uint64_t{0}, kShards));

}  // namespace
}  // namespace kvferry::sim::gossip_sim_test
