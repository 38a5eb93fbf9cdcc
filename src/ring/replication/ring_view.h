// RingView: the ring as one of its nodes sees it: which copies of a key it turns to first.
//
// Lifetime:  holds its ring.
// Threads:   constant once made.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "ring/replication/failure.h"
#include "ring/replication/quorum.h"
#include "ring/topology/ring.h"

namespace kvferry::ring {

class RingView {
 public:
  /// `self` is one of ring->nodes().
  RingView(std::shared_ptr<const Ring> ring, std::uint32_t self);

  const Ring& ring() const noexcept { return *ring_; }
  std::uint32_t self() const noexcept { return self_; }

  /// The copies of the keys of `group`, in the order that Quorum::begin() wants. `failures` says of
  /// each node why it cannot be asked, or None. `replicas` is replaced.
  void list_replicas(std::uint32_t group, std::span<const Failure> failures,
                     std::vector<Replica>& replicas) const;
  /// Every node, this one first, as if all were of one datacenter: for requests that go to all.
  void list_nodes(std::span<const Failure> failures, std::vector<Replica>& replicas) const;

 private:
  Replica replica_of(std::uint32_t node, std::span<const Failure> failures) const;

  std::shared_ptr<const Ring> ring_;
  std::vector<std::uint32_t> racks_;  // In the order of Ring::racks_from().
  std::uint32_t self_;
};

}  // namespace kvferry::ring
