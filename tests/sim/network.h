// Network: messages between machines of a World: late, in another order, lost, or cut off.
//
// A message is whatever happens when it arrives. What was sent to a machine that has been stopped
// since does not arrive, even when it runs again by then.
// Threads:   one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "tests/sim/world.h"

namespace kvferry::sim {

struct Weather {
  base::Micros delay_min{200};
  base::Micros delay_max{2000};
  double loss = 0;  // Part of the messages that never arrive.
};

/// Whether a message stays behind those sent before it, as on one connection, or may overtake them.
enum class Order : std::uint8_t { Kept, Any };

class Network {
 public:
  Network(World& world, std::size_t machines) : world_(world), machines_(machines) {}

  void set_weather(const Weather& weather) { weather_ = weather; }

  void start(std::size_t machine) { machines_[machine].is_up = true; }
  void stop(std::size_t machine) {
    machines_[machine].is_up = false;
    ++machines_[machine].life;
  }
  bool is_up(std::size_t machine) const { return machines_[machine].is_up; }
  /// Changes when the machine stops: what belongs to an earlier life is over.
  std::uint32_t life(std::size_t machine) const { return machines_[machine].life; }

  /// Machines of different sides do not reach each other. All begin on side 0.
  void split(const std::function<std::size_t(std::size_t machine)>& side_of) {
    for (std::size_t machine = 0; machine < machines_.size(); ++machine) {
      machines_[machine].side = side_of(machine);
    }
  }
  /// A cut in one direction: `machine` is heard, and hears nobody.
  void deafen(std::size_t machine) { machines_[machine].is_deaf = true; }
  void heal() {
    for (Machine& machine : machines_) {
      machine.side = 0;
      machine.is_deaf = false;
    }
  }
  /// Both run, and nothing is between them.
  bool reaches(std::size_t from, std::size_t to) const {
    return machines_[from].is_up && machines_[to].is_up && !is_cut(from, to);
  }

  /// Returns when it arrives, if it does. Within a machine there is no weather.
  base::SteadyTime send(std::size_t from, std::size_t to, Order order, World::Event arrive) {
    const Weather weather = from == to ? Weather() : weather_;
    if (world_.chance(weather.loss) || !reaches(from, to)) {
      return world_.now();
    }
    base::SteadyTime time = world_.now() + world_.between(weather.delay_min, weather.delay_max);
    if (order == Order::Kept) {
      base::SteadyTime& last = last_arrival_[{from, to}];
      time = std::max(time, last);
      last = time;
    }
    world_.after(std::chrono::duration_cast<base::Micros>(time - world_.now()),
                 [this, from, to, life = life(to), arrive = std::move(arrive)] {
                   if (machines_[to].life == life && !is_cut(from, to)) {
                     arrive();
                   }
                 });
    return time;
  }

 private:
  struct Machine {
    std::size_t side = 0;
    std::uint32_t life = 0;
    bool is_up = false;
    bool is_deaf = false;
  };

  bool is_cut(std::size_t from, std::size_t to) const {
    return from != to && (machines_[from].side != machines_[to].side || machines_[to].is_deaf);
  }

  World& world_;
  std::vector<Machine> machines_;
  Weather weather_;
  std::map<std::pair<std::size_t, std::size_t>, base::SteadyTime> last_arrival_;  // Order::Kept.
};

}  // namespace kvferry::sim
