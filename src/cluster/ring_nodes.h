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
#include "cluster/decision.h"
#include "cluster/failure.h"

namespace kvferry::cluster {

class RingNodes {
 public:
  /// Of each node, by its number in the ring, why it cannot be asked for a write, or for a read,
  /// now; or None. Of the own node also what its state forbids (Refused).
  virtual std::span<const Failure> failures(bool is_write) const = 0;

  /// Who takes requests for the store of `node`, or, with `is_forward`, writes that it passes on to
  /// all racks of its datacenter. Answers within the time that the node may take. A reply that no
  /// node has given has ReplyOrigin::Failure; the text of NotConnected and Down says that nothing
  /// was sent.
  virtual call::Target& target(std::uint32_t node, bool is_forward) = 0;
  /// The same in a ring of memcached stores, where it is asked in place of the other.
  virtual call::Target& memcache_target(std::uint32_t node, bool is_forward) = 0;

  /// Whether on_decided() is to hear even of requests on which all copies agree.
  virtual bool wants_each_decision() const { return false; }
  /// All who were asked for a request have answered or failed.
  virtual void on_decided(const Decision& /*decision*/) {}

 protected:
  ~RingNodes() = default;
};

}  // namespace kvferry::cluster
