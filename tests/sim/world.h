// World: time that passes only when nothing is left to do in it, and chance from one seed.
//
// Whatever happens is an event at a time; events run one after the other, those of one time in the
// order in which they were planned. The same seed gives the same run on every machine.
// Threads:   one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::sim {

class World {
 public:
  using Event = std::function<void()>;

  explicit World(std::uint64_t seed) noexcept : state_(seed) {}
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  base::SteadyTime now() const noexcept { return now_; }

  void after(base::Micros delay, Event event) {
    events_.push_back({now_ + delay, planned_++, std::move(event)});
    std::push_heap(events_.begin(), events_.end(), kIsLater);
  }

  /// Runs all events up to `end`, then it is `end`.
  void run_until(base::SteadyTime end) {
    while (!events_.empty() && events_.front().time <= end) {
      std::pop_heap(events_.begin(), events_.end(), kIsLater);
      const Planned next = std::move(events_.back());
      events_.pop_back();
      now_ = next.time;
      next.event();
    }
    now_ = end;
  }
  void run_for(base::Micros time) { run_until(now_ + time); }

  /// splitmix64: the standard's distributions differ between libraries, this does not.
  std::uint64_t random() noexcept {
    state_ += 0x9E3779B97F4A7C15U;
    std::uint64_t word = state_;
    word = (word ^ (word >> 30U)) * 0xBF58476D1CE4E5B9U;
    word = (word ^ (word >> 27U)) * 0x94D049BB133111EBU;
    return word ^ (word >> 31U);
  }
  /// 0 to `end` - 1.
  std::size_t below(std::size_t end) noexcept { return static_cast<std::size_t>(random() % end); }
  bool chance(double probability) noexcept {
    return static_cast<double>(random() >> 11U) * 0x1p-53 < probability;
  }
  base::Micros between(base::Micros least, base::Micros most) noexcept {
    return least + base::Micros(below(static_cast<std::size_t>((most - least).count()) + 1));
  }

 private:
  struct Planned {
    base::SteadyTime time;
    std::uint64_t number = 0;
    Event event;
  };
  static constexpr auto kIsLater = [](const Planned& left, const Planned& right) noexcept {
    return std::pair(left.time, left.number) > std::pair(right.time, right.number);
  };

  std::vector<Planned> events_;  // A heap, the next one first.
  base::SteadyTime now_{std::chrono::hours(1)};
  std::uint64_t planned_ = 0;
  std::uint64_t state_;
};

}  // namespace kvferry::sim
