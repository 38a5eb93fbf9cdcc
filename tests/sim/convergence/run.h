// Run: what all parts of one simulated run share, namely its world, its verdict and its statistics.
//
// With KVFERRY_SIM_TRACE=1 in the environment, a run prints every event.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "tests/sim/world.h"

namespace kvferry::convergence::sim {

/// How often each notable event has happened. The names are string literals.
using Statistics = std::map<std::string_view, std::uint64_t>;

/// It leaves room for clocks that are hours behind. Traces show stamps relative to it.
inline constexpr std::int64_t kStartUnixMs = 100'000'000;

class Run {
 public:
  Run(std::uint64_t seed, Statistics& statistics);

  kvferry::sim::World& world() noexcept { return world_; }
  base::SteadyTime now() const noexcept { return world_.now(); }
  /// The true time. Each machine's clock has its own offset from it.
  std::int64_t unix_ms() const noexcept;

  bool chance(double probability) noexcept { return probability > 0 && world_.chance(probability); }
  std::size_t below(std::size_t end) noexcept { return world_.below(end); }
  base::Micros up_to(base::Micros most) noexcept { return world_.between({}, most); }
  template <typename T>
  T one_of(std::initializer_list<T> choices) noexcept {
    return choices.begin()[below(choices.size())];
  }

  void count(std::string_view event, std::uint64_t times = 1) { statistics_[event] += times; }
  /// Records a violated invariant. Only the first one is kept.
  void fail(const std::string& violation);
  bool has_failed() const noexcept { return !violation_.empty(); }
  const std::string& violation() const noexcept { return violation_; }

  bool is_traced() const noexcept { return is_traced_; }
  void trace(std::string_view line) const;

 private:
  kvferry::sim::World world_;
  base::SteadyTime start_;
  Statistics& statistics_;
  std::string violation_;
  bool is_traced_;
};

}  // namespace kvferry::convergence::sim
