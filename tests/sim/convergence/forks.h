// Forks: stores that have the ring's id, but another history than the ring. A recovery drill boots
// snapshots of the stores in a closed network, and one host later gets the drill's volume.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/convergence/log_stage.h"

namespace kvferry::convergence::sim {

enum class Fork : std::uint8_t {
  DrillWithElections,  // The drill's volume has a higher term,
  DrillWithFlush,      // a later epoch,
  DrillWithRemoval,    // a later list of members,
  DrillWithForce,      // a list that its node has forced alone,
  DrillWithFailover,   // or a failover that its datacenter has forced.
  RolledBack,          // The node restarts with a snapshot that passes for intact,
  Truncated,           // or its store loses its end while the node runs.
};
inline constexpr std::size_t kForkCount = static_cast<std::size_t>(Fork::Truncated) + 1;

/// Whether the drill has decided something by force.
inline bool is_forced(Fork fork) {
  return fork == Fork::DrillWithForce || fork == Fork::DrillWithFailover;
}

/// Returns a fault that costs no store its data, and changes no member.
Fault any_fault_without_loss(Run& run);
/// Whether `status` fails with this report, and names the command that chooses a history.
bool asks_for_a_choice(const Report& report);
bool all_ask_for_a_choice(Cluster& cluster);
/// Runs `kvferry ring force` on the machine, and fails the run if that is refused.
void choose_history_of(Run& run, Machine& machine);

class Forks {
 public:
  Forks(Run& run, Simulation& simulation) noexcept
      : run_(run), simulation_(simulation), cluster_(simulation.cluster()) {}

  void take_snapshots();
  /// Returns the stores of all members after a drill on the snapshots, which centres on `machine`.
  std::vector<StoreImage> run_drill(Fork fork, const Machine& machine);
  /// Gives the machine its snapshot or its drill's volume, once all have seen the ring go on.
  /// Without `restarts_node`, a drill's volume replaces the store of a running process.
  void make(Fork fork, Machine& machine, bool restarts_node = true);
  /// Restarts the machine with `image`, which keeps its claim to be intact.
  void put_back(Machine& machine, StoreImage image, bool restarts_node = true);
  /// Does what `status` advises. A store that was only put back needs no operator.
  void resolve();

 private:
  Run& run_;
  Simulation& simulation_;
  Cluster& cluster_;
  std::vector<StoreImage> snapshots_;  // By machine.
  Machine* drilled_ = nullptr;
  StoreImage drilled_image_;
};

/// Lets the seats 0 and 1 commit writes while seat 2 is down, and stops them. Then seat 1 returns
/// with a snapshot from before those writes, and goes on with seat 2. `meanwhile` runs while all
/// three are down, unless it is empty.
void form_stale_majority(LogStage& stage, const std::function<void()>& meanwhile = {});

// Each of these returns the first violation of an invariant, or an empty string.
std::string run_stale_majority(std::uint64_t seed, Safeguard removed);
std::string run_drill_with_flush(std::uint64_t seed, Safeguard removed);
std::string run_drill_with_force(std::uint64_t seed, Safeguard removed);

}  // namespace kvferry::convergence::sim
