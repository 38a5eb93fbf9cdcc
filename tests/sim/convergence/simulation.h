// Simulation: a cluster with its clients and faults, and the checks that apply once faults end.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/convergence/clients.h"
#include "tests/sim/convergence/cluster.h"
#include "tests/sim/convergence/faults.h"
#include "tests/sim/convergence/history.h"
#include "tests/sim/convergence/run.h"

namespace kvferry::convergence::sim {

/// How far in the future the expiry time of a volatile key may be.
inline constexpr base::Millis kTimeToLiveMax{400};

class Simulation {
 public:
  /// All keys are absent, and no node runs yet.
  Simulation(Run& run, Layout layout, const std::vector<std::string>& keys);

  Cluster& cluster() noexcept { return cluster_; }
  Clients& clients() noexcept { return clients_; }
  Faults& faults() noexcept { return faults_; }
  History& history() noexcept { return history_; }

  void start_all();
  void stop_all();
  /// Runs until `is_reached` returns true, and otherwise fails the run with "`what` never happens".
  bool await(const std::string& what, const std::function<bool()>& is_reached,
             base::Millis step = base::Millis(100));
  bool await_serving();

  /// Requires that the replicas come to agree, checks the history against their values, and begins
  /// a new history. All faults must have ended.
  void settle();
  /// Requires that each kind of request succeeds, on a node that is chosen at random.
  void probe();
  /// Requires that every tombstone is purged.
  void await_purge();
  /// Requires that all stores soon have no snapshot and no staged value.
  void await_cleanup();

 private:
  void note_fetch(const Transmission& message);
  void check_vote(const Transmission& message);
  void empty_refused_snapshots();
  std::string find_disagreement();

  Run& run_;
  Cluster cluster_;
  History history_;
  Clients clients_;
  Faults faults_;
};

}  // namespace kvferry::convergence::sim
