// Cluster: the simulated nodes of one range, the network between them, and the invariants.
//
// The nodes are the members in the order of their seats, and then one that only coordinates.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "convergence/log/replica.h"
#include "tests/sim/log/disk.h"
#include "tests/sim/world.h"

namespace kvferry::convergence::log::sim {

/// How often each notable event has happened.
using Statistics = std::map<std::string_view, std::uint64_t>;

/// A duty of the Storage that a test can make it neglect.
enum class Neglect : std::uint8_t { None, StoringThatItCopies, CopyingHigherVersions };

struct Plan {
  std::size_t voters = 3;
  std::size_t remote_members = 0;  // In a second datacenter.
  Tuning tuning{};
  Neglect neglect = Neglect::None;
};

struct Transmission {
  Seat from = 0;
  Seat to = 0;
  const Message& message;

  template <typename Body>
  const Body* as() const noexcept {
    return std::get_if<Body>(&message);
  }
};

class Node;

class Cluster {
 public:
  /// Returns how long a message takes beyond the normal latency, or nothing if it is lost.
  using Weather = std::function<std::optional<base::Micros>(const Transmission&)>;

  /// All nodes run, with empty stores.
  Cluster(std::uint64_t seed, const Plan& plan, Statistics& statistics);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  kvferry::sim::World& world() noexcept { return world_; }
  const Plan& plan() const noexcept { return plan_; }
  const Group& group() const noexcept { return group_; }
  std::size_t size() const noexcept { return nodes_.size(); }
  Node& node(Seat seat) { return *nodes_.at(seat); }
  Seat outsider() const noexcept { return group_.members.size(); }
  /// The running leader with the latest term.
  std::optional<Seat> leader();

  void transmit(Seat from, NodeId to, const Message& message);
  /// Cuts can overlap, and each needs its own heal().
  void cut(Seat from, Seat to) { ++cuts_.at((from * size()) + to); }
  void heal(Seat from, Seat to) { --cuts_.at((from * size()) + to); }
  bool is_cut(Seat from, Seat to) const { return cuts_.at((from * size()) + to) != 0; }

  /// Runs until `is_reached` returns true. After `time_max`, it fails the run instead.
  bool await(std::string_view what, const std::function<bool()>& is_reached,
             base::Millis time_max = base::Millis(10'000));
  /// Whether all members are current, and at the same position as a leader.
  bool is_settled();

  void check_leader(Seat seat, Term term);
  void check_disk(Seat seat, const Disk& disk);
  /// Only the first failure is kept.
  void fail(const std::string& text);
  const std::string& failure() const noexcept { return failure_; }
  void count(std::string_view event, std::uint64_t times = 1) { statistics_[event] += times; }
  /// Prints the text if KVFERRY_SIM_TRACE is set.
  void trace(Seat seat, std::string_view text) const;

  Weather weather;

 private:
  kvferry::sim::World world_;
  Plan plan_;
  Statistics& statistics_;
  Group group_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<int> cuts_;
  std::vector<base::SteadyTime> last_arrivals_;
  std::map<Term, Seat> leaders_;
  std::map<Position, std::uint64_t> digests_;
  std::string failure_;
  bool is_traced_;
};

constexpr NodeId id_of(Seat seat) noexcept {
  return seat + 1;
}

}  // namespace kvferry::convergence::log::sim
