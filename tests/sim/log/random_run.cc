#include "tests/sim/log/random_run.h"

#include <algorithm>
#include <initializer_list>
#include <utility>
#include <vector>

#include "tests/sim/log/clients.h"

namespace kvferry::convergence::log::sim {
namespace {

using base::Micros;
using base::Millis;
using kvferry::sim::World;

enum class Fault : std::uint8_t {
  Restart,
  Freeze,
  Isolation,
  Deafness,
  Muteness,
  CutLink,
  StoreLoss,
  Drain,
  WrongClock,
};
constexpr std::size_t kFaultCount = static_cast<std::size_t>(Fault::WrongClock) + 1;

template <typename T>
T one_of(World& world, std::initializer_list<T> choices) {
  return std::data(choices)[world.below(choices.size())];
}

Plan random_plan(World world, const Weakness& weakness) {
  Plan plan{.voters = one_of<std::size_t>(world, {1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5}),
            .remote_members = one_of<std::size_t>(world, {0, 0, 0, 1, 3}),
            .neglect = weakness.neglect};
  plan.tuning.tail_bytes_max = one_of<std::size_t>(world, {4'000, 20'000, 1'000'000});
  plan.tuning.window_bytes_max = one_of<std::size_t>(world, {1, 1'000, 1'000'000});
  plan.tuning.unanswered_max = one_of<std::size_t>(world, {3, 10'000, 10'000});
  plan.tuning.fetches_before_pause = one_of(world, {1U, 3U});
  plan.tuning.handover_delay = Millis(one_of(world, {100, 2'000}));
  plan.tuning.submission_timeout = Millis(one_of(world, {700, 5'000, 5'000}));
  plan.tuning.removed_for_test = weakness.removed;
  return plan;
}

class RandomRun {
 public:
  explicit RandomRun(Cluster& cluster)
      : cluster_(cluster), world_(cluster.world()), clients_(cluster), backups_(cluster.size()) {}

  void play() {
    const Millis length(one_of(world_, {1'000, 2'500, 4'000}));
    if (world_.chance(0.9)) {
      cluster_.await("the first leader is elected",
                     [this] { return cluster_.leader().has_value(); });
    }
    end_ = world_.now() + length;
    choose_weather();
    const Micros pause = length / one_of(world_, {10, 40, 150});
    for (std::size_t count = 2 + world_.below(4); count > 0; --count) {
      clients_.start_client(world_.below(cluster_.size()), pause);
    }
    for (int count = one_of(world_, {1, 2, 3, 6}); count > 0; --count) {
      faults_.push_back(static_cast<Fault>(world_.below(kFaultCount)));
    }
    for (std::size_t count = world_.below(10); count > 0; --count) {
      world_.after(world_.between({}, length), [this] {
        const Seat any = world_.below(cluster_.size());
        strike(world_.chance(0.5) ? cluster_.leader().value_or(any) : any);
      });
    }
    for (Seat seat = 0; seat < cluster_.size(); ++seat) {
      world_.after(world_.between({}, length),
                   [this, seat] { backups_[seat] = cluster_.node(seat).disk(); });
    }
    world_.run_until(end_ + Millis(1));
    settle();
  }

 private:
  void choose_weather() {
    const double stall_chance = one_of(world_, {0.0, 0.0, 0.005, 0.03});
    for (Seat seat = 0; seat < cluster_.size(); ++seat) {
      cluster_.node(seat).stall_chance = stall_chance;
    }
    const double loss_chance = one_of(world_, {0.0, 0.0, 0.01, 0.1});
    const double late_chance = one_of(world_, {0.0, 0.0, 0.02, 0.2});
    const std::size_t trap = world_.below(std::variant_size_v<Message>);
    const double trap_chance = one_of(world_, {0.0, 0.01, 0.1, 0.5});
    cluster_.weather = [=, this](const Transmission& sent) -> std::optional<Micros> {
      const bool is_trapped =
          sent.message.index() == trap && traps_left_ > 0 && world_.chance(trap_chance);
      if (is_trapped) {
        --traps_left_;
        const Seat victim = world_.chance(0.5) ? sent.from : sent.to;
        world_.after(world_.between({}, Millis(3)), [this, victim] { strike(victim); });
      }
      if (world_.chance(is_trapped ? 0.5 : late_chance)) {
        return world_.between({}, Millis(one_of(world_, {5, 100, 1'500})));
      }
      return world_.chance(loss_chance) ? std::nullopt : std::optional(Micros(0));
    };
  }

  void strike(Seat seat) {
    const auto left = std::chrono::floor<Micros>(end_ - world_.now());
    if (left <= Micros(0)) {
      return;
    }
    const Micros duration =
        std::min(left, world_.between({}, Millis(one_of(world_, {5, 200, 900, 2'000}))));
    Node& node = cluster_.node(seat);
    switch (const Fault fault = faults_[world_.below(faults_.size())]) {
      case Fault::Restart:
      case Fault::StoreLoss:
        restart(seat, duration, fault == Fault::StoreLoss);
        break;
      case Fault::Freeze:
        node.freeze();
        world_.after(duration, [&node] { node.thaw(); });
        break;
      case Fault::Drain:
        drain(node, duration);
        break;
      case Fault::WrongClock:
        node.clock_offset_ms = one_of(world_, {-60'000, 60'000});
        break;
      default:
        partition(seat, duration, fault);
    }
  }

  void drain(Node& node, Micros duration) {
    const auto set_may_lead = [&node](bool may_lead) {
      if (Replica* const replica = node.replica()) {
        replica->set_may_lead(may_lead);
      }
    };
    set_may_lead(false);
    world_.after(duration, [set_may_lead] { set_may_lead(true); });
  }

  void partition(Seat seat, Micros duration, Fault fault) {
    const Seat chosen = world_.below(cluster_.size());
    for (Seat other = 0; other < cluster_.size(); ++other) {
      if (other == seat || (fault == Fault::CutLink && other != chosen)) {
        continue;
      }
      for (const auto& [from, to] : {std::pair(seat, other), std::pair(other, seat)}) {
        if (fault != (from == seat ? Fault::Deafness : Fault::Muteness)) {
          cluster_.cut(from, to);
          world_.after(duration, [this, from, to] { cluster_.heal(from, to); });
        }
      }
    }
  }

  /// Half of an even number of voters can lose their stores, and otherwise a minority.
  bool may_lose_store(Seat seat) {
    std::size_t lost = 0;
    for (Seat other = 0; other < cluster_.plan().voters; ++other) {
      lost += other == seat || cluster_.node(other).disk().marks.standing >= Standing::Emptied;
    }
    return seat != cluster_.outsider() && lost <= cluster_.plan().voters / 2;
  }

  void restart(Seat seat, Micros duration, bool loses_store) {
    Node& node = cluster_.node(seat);
    if (!node.is_running()) {
      return;
    }
    node.kill();
    if (loses_store && may_lose_store(seat)) {
      has_lost_store_ = true;
      cluster_.count("stores lost");
      node.lose_store(world_.chance(0.5) ? backups_[seat] : Disk());
    }
    for (Seat other = 0; other < cluster_.size(); ++other) {
      if (world_.chance(0.5)) {
        cluster_.node(other).on_node_down(seat);
      }
    }
    world_.after(duration, [&node] { node.start(); });
  }

  /// It is false if the only copy of some entries was lost while another replica was copying.
  bool is_leader_possible() {
    const auto marks_of = [this](Seat seat) { return cluster_.node(seat).replica()->marks(); };
    for (Seat candidate = 0; candidate < cluster_.plan().voters; ++candidate) {
      std::size_t votes = 0;
      std::size_t witnesses = 0;
      for (Seat voter = 0; voter < cluster_.plan().voters; ++voter) {
        const bool grants = marks_of(voter).position <= marks_of(candidate).position;
        votes += grants ? 1U : 0U;
        witnesses += grants && marks_of(voter).standing < Standing::Emptied ? 1U : 0U;
      }
      if (marks_of(candidate).standing == Standing::Current &&
          votes >= cluster_.group().majority() && witnesses >= cluster_.group().witnesses()) {
        return true;
      }
    }
    return false;
  }

  void settle() {
    cluster_.weather = {};
    for (Seat seat = 0; seat < cluster_.size(); ++seat) {
      cluster_.node(seat).stall_chance = 0;
    }
    // The clients go on, so a copy has to end under load.
    const auto are_all_current = [this] {
      for (Seat seat = 0; seat < cluster_.outsider(); ++seat) {
        if (cluster_.node(seat).disk().marks.standing != Standing::Current) {
          return false;
        }
      }
      return true;
    };
    const auto is_stuck = [this] {
      bool is_copying = false;
      for (Seat seat = 0; seat < cluster_.plan().voters; ++seat) {
        is_copying = is_copying || cluster_.node(seat).disk().marks.standing == Standing::Copying;
      }
      return has_lost_store_ && is_copying && !is_leader_possible();
    };
    cluster_.await("all replicas are current", [&] { return are_all_current() || is_stuck(); });
    if (!are_all_current()) {
      cluster_.count("runs that end without a possible leader");
      clients_.check_history();
      return;
    }
    clients_.stop();
    cluster_.await("all replicas are equal", [this] { return cluster_.is_settled(); });
    clients_.check();
  }

  Cluster& cluster_;
  World& world_;
  Clients clients_;
  std::vector<Disk> backups_;
  std::vector<Fault> faults_;
  base::SteadyTime end_;
  int traps_left_ = 8;
  bool has_lost_store_ = false;
};

}  // namespace

std::string run_random(std::uint64_t seed, Statistics& statistics, const Weakness& weakness) {
  Cluster cluster(seed, random_plan(World(~seed), weakness), statistics);
  RandomRun(cluster).play();
  return cluster.failure();
}

}  // namespace kvferry::convergence::log::sim
