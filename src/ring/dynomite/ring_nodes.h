// RingNodes gives a coordinator the availability of each node, and a target that reaches it.
//
// This node's target is its store, which is a pool or the embedded store. A peer's target is the
// connections to that peer, which carry both direct and forwarded requests.
//
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <span>

#include "core/base/check.h"
#include "core/call/target.h"
#include "ring/dynomite/decision.h"
#include "ring/dynomite/failure.h"

namespace kvferry::ring {

class RingNodes {
 public:
  /// Returns, by node index, why each node cannot take a write (or a read) now, or None. This
  /// node's entry is Refused if its state forbids the request.
  virtual std::span<const Failure> failures(bool is_write) const = 0;

  /// Returns the target for the store of `node` or, with `is_forward`, for writes that the node
  /// passes on to all racks of its datacenter. The target answers within the node's timeout, and
  /// sets ReplyPart::failure when no store has replied (ring/dynomite/failure.h).
  virtual call::Target& target(std::uint32_t node, bool is_forward) = 0;

  /// Answers PUBLISH, SPUBLISH or PUBSUB on a ring with convergence, which must override it.
  virtual void publish(call::Call& /*call*/, const redis::Request& /*request*/) {
    KVF_CHECK(false);
  }
  /// Passes a PUBLISH on to the other nodes' stores. Without convergence, subscribers connect to
  /// the stores, and the own store gives the reply.
  virtual void relay_message(const call::Origin& /*origin*/, const redis::Request& /*request*/) {}

  /// Whether on_decided() should also be called for requests on which all replicas agree.
  virtual bool wants_each_decision() const { return false; }
  /// Reports that all replicas of a request have replied or failed.
  virtual void on_decided(const Decision& /*decision*/) {}

 protected:
  ~RingNodes() = default;
};

}  // namespace kvferry::ring
