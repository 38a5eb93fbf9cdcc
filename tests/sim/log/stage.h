// Stage: a settled cluster whose messages a test can drop, and whose elections it can steer.
#pragma once

#include <functional>
#include <optional>

#include "tests/sim/log/clients.h"

namespace kvferry::convergence::log::sim {

class Stage {
 public:
  using Filter = std::function<bool(const Transmission&)>;

  /// Seat 0 leads, and every node knows that.
  Stage(std::uint64_t seed, const Plan& plan);

  Node& node(Seat seat) { return cluster.node(seat); }
  void run_for(base::Millis time) { cluster.world().run_for(time); }
  void cut(Seat one, Seat other);
  void heal(Seat one, Seat other);
  void isolate(Seat seat);
  void rejoin(Seat seat);
  /// From now on only this seat can ask for votes. The function returns when it leads.
  void elect(Seat seat);
  /// Returns when the request has succeeded.
  const Clients::Request& ask(Seat seat, const Command& command);
  /// Ends all faults, checks the history, and returns the first failure or an empty string.
  std::string finish();

  Statistics statistics;
  Cluster cluster;
  Clients clients{cluster};
  Filter drops;
  std::optional<Seat> only_candidate;
};

}  // namespace kvferry::convergence::log::sim
