// PeerGate: stands before a target of the peers' plain requests. It answers the greeting, and
// refuses writes without a version once every member has switched to versions, and while the node
// refuses its own clients.
// A plain request is a Redis or memcached command without a version. The greeting is the request by
// which a peer asks whether this node has `convergence: on`. Other requests go to `target`.
//
// Threads: one worker.
#pragma once

#include <string_view>
#include <vector>

#include "core/call/target.h"
#include "core/protocol/redis_commands/key_places.h"
#include "ring/engine/engine.h"
#include "ring/service/hub.h"

namespace kvferry::convergence {

class PeerGate final : public call::Target {
 public:
  /// All references outlive the gate, and show the worker's present values.
  PeerGate(Hub& hub, const Routing& routing, const ring::BucketTypes& buckets, call::Target& target)
      : hub_(hub), routing_(routing), buckets_(buckets), target_(target) {}

  void send(call::Call& call, const redis::Request& request) override;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  bool is_versioned(std::string_view key) const;
  bool has_versioned_key(const redis::Request& request);

  Hub& hub_;
  const Routing& routing_;
  const ring::BucketTypes& buckets_;
  call::Target& target_;
  redis::KeyPlaces places_;
  std::vector<std::string_view> keys_;
};

}  // namespace kvferry::convergence
