// RingView lists the replicas of a key in the order in which one node prefers them.
//
// Lifetime: the view shares ownership of its ring.
// Threads: any; the object is immutable.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "ring/dynomite/failure.h"
#include "ring/dynomite/quorum.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

class RingView {
 public:
  /// `self` is an index into ring->nodes().
  RingView(std::shared_ptr<const Ring> ring, std::uint32_t self);

  const Ring& ring() const noexcept { return *ring_; }
  std::uint32_t self() const noexcept { return self_; }

  /// Replaces `replicas` with those of `group`, in the order that Quorum::begin() requires.
  /// That is the local rack, then the rest of its datacenter, then the other datacenters. `group`
  /// comes from Ring::group_of().
  /// `failures` gives, for each node, why it is unavailable, or None.
  void list_replicas(std::uint32_t group, std::span<const Failure> failures,
                     std::vector<Replica>& replicas) const;
  /// Lists all nodes for a broadcast, with this node first, as if they were in one datacenter.
  /// It also replaces `replicas`. In both functions `failures` needs an entry for every node.
  void list_nodes(std::span<const Failure> failures, std::vector<Replica>& replicas) const;

 private:
  Replica replica_of(std::uint32_t node, std::span<const Failure> failures) const;

  std::shared_ptr<const Ring> ring_;
  std::vector<std::uint32_t> racks_;  // In the order of Ring::racks_from().
  std::uint32_t self_;
};

}  // namespace kvferry::ring
