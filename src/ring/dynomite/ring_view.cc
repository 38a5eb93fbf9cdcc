#include "ring/dynomite/ring_view.h"

#include <utility>

namespace kvferry::ring {

RingView::RingView(std::shared_ptr<const Ring> ring, std::uint32_t self)
    : ring_(std::move(ring)), racks_(ring_->racks_from(ring_->rack_of(self))), self_(self) {}

Replica RingView::replica_of(std::uint32_t node, std::span<const Failure> failures) const {
  return {.node = node,
          .datacenter = ring_->racks()[ring_->rack_of(node)].datacenter,
          .failure = failures[node],
          .is_own = node == self_};
}

void RingView::list_replicas(std::uint32_t group, std::span<const Failure> failures,
                             std::vector<Replica>& replicas) const {
  replicas.clear();
  const std::span<const std::uint32_t> owners = ring_->owners(group);
  for (const std::uint32_t rack : racks_) {
    replicas.push_back(replica_of(owners[rack], failures));
  }
}

void RingView::list_nodes(std::span<const Failure> failures, std::vector<Replica>& replicas) const {
  replicas.clear();
  replicas.push_back(replica_of(self_, failures));
  for (std::uint32_t node = 0; node < ring_->nodes().size(); ++node) {
    if (node != self_) {
      replicas.push_back(replica_of(node, failures));
    }
  }
  for (Replica& replica : replicas) {
    replica.datacenter = 0;
  }
}

}  // namespace kvferry::ring
