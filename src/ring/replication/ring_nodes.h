// RingNodes: what a coordinator needs of the nodes: whether they can be asked, and a target for
// each.
//
//   own node     its store: a pool of one server, or the embedded store
//   peers        connections to other nodes; they know both forms of a request
//
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <span>

#include "call/target.h"
#include "ring/replication/decision.h"
#include "ring/replication/failure.h"

namespace kvferry::ring {

class RingNodes {
 public:
  /// Of each node, by its number in the ring, why it cannot be asked for a write, or for a read,
  /// now; or None. Of the own node also what its state forbids (Refused).
  virtual std::span<const Failure> failures(bool is_write) const = 0;

  /// Returns the target for the store of `node` or, with `is_forward`, for writes that the node
  /// passes on to all racks of its datacenter. The target answers within the node's timeout, and
  /// sets ReplyPart::failure when no store has replied (ring/replication/failure.h).
  virtual call::Target& target(std::uint32_t node, bool is_forward) = 0;

  /// Whether on_decided() is to hear even of requests on which all copies agree.
  virtual bool wants_each_decision() const { return false; }
  /// All who were asked for a request have answered or failed.
  virtual void on_decided(const Decision& /*decision*/) {}

 protected:
  ~RingNodes() = default;
};

}  // namespace kvferry::ring
