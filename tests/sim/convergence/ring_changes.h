// RingChanges: the operator who adds nodes and takes them out, one at a time.
#pragma once

#include <cstdint>

#include "tests/sim/convergence/cluster.h"

namespace kvferry::convergence::sim {

class RingChanges {
 public:
  enum class Kind : std::uint8_t { Join, NewRack, Leave, Remove };

  RingChanges(Run& run, Cluster& cluster) noexcept : run_(run), cluster_(cluster) {}

  /// Changes the rack or the datacenter of `machine`, unless the promises would not hold. The
  /// change goes on by itself until Cluster::changing_member is null again.
  void begin(Kind kind, Machine& machine);

 private:
  void poll();
  /// Takes the next step, and returns whether the change is over.
  bool advance();
  bool knows_of_change(const Machine& member) const;
  bool has_synced(const Machine& member) const;
  void retire();
  void announce_soon();

  Run& run_;
  Cluster& cluster_;
  Kind kind_ = Kind::Join;
  Machine* subject_ = nullptr;
  base::SteadyTime began_at_;
  base::SteadyTime unknown_at_;  // When some member last did not know of the change.
};

}  // namespace kvferry::convergence::sim
