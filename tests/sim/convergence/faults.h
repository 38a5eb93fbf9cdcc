// Faults: everything that goes wrong in a run. Each fault ends by itself.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "tests/sim/convergence/cluster.h"
#include "tests/sim/convergence/ring_changes.h"

namespace kvferry::convergence::sim {

enum class Fault : std::uint8_t {
  Isolation,  // One machine is cut off from all others.
  Split,      // The machines form two groups.
  CutLink,    // Two machines cannot reach each other, which makes rival leaders.
  OneWayPackets,
  OneWayConnections,
  Freeze,
  NodeRestart,
  PlannedRestart,  // The node drains first.
  StoreDisconnect,
  StoreOutage,
  StoreFull,
  StoreRestartIntact,
  StoreRestartEmpty,
  StoreRestartFromSnapshot,
  Replacement,
  ClockJump,
  DiscoveryGap,  // A member is missing from one node's ring for a while.
  SlowLink,      // The machine's data takes tens of milliseconds for each message.
  SlowStore,     // Its store takes longer than a leader's stall timeout for some batches.
  Scrub,
  Join,
  NewRack,
  Leave,
  Remove,
};
inline constexpr std::size_t kFaultCount = static_cast<std::size_t>(Fault::Remove) + 1;

class Faults {
 public:
  Faults(Run& run, Cluster& cluster) noexcept
      : run_(run), cluster_(cluster), ring_changes_(run, cluster) {}

  /// Does nothing if the fault would break an assumption of the promises.
  void inject(Fault fault, Machine& machine, base::Micros duration);
  /// Makes two machines refuse each other's connections.
  void cut(const Machine& one, const Machine& other, base::Micros duration);
  void take_snapshot(Machine& machine) const;

 private:
  void block(Fabric::Barrier barrier, const Machine& from, const Machine& to);
  void partition(const std::vector<Machine*>& group);
  void restart_node(Machine& machine);
  void restart_when_drained(Machine& machine, const Process* process, base::SteadyTime end);
  void restart_store(Machine& machine, Fault fault);
  void slow_down(Machine& machine, Fault fault);
  void interrupt_store(Machine& machine);
  void at_end(std::function<void()> repair);

  Run& run_;
  Cluster& cluster_;
  RingChanges ring_changes_;
  base::Micros duration_{};  // Of the fault that is being injected.
};

}  // namespace kvferry::convergence::sim
