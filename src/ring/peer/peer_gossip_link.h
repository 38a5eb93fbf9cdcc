// PeerGossipLink is a separate, gossip-only connection to a node whose requests are encrypted.
//
// Dynomite's C nodes mistake encrypted gossip for a request, and one encrypted frame switches a
// connection to encryption permanently. Gossip therefore needs its own connection without the ring
// key.
//
// Source: core/protocol/dnode; docs/cluster-reference.md.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/peer/peer_link.h"

namespace kvferry::ring {

/// The limit on payloads that wait for the connection. More are dropped; the next round repeats
/// them.
inline constexpr std::size_t kPendingGossipMax = 64;

class PeerGossipLink final : private PeerLinkHost {
 public:
  /// Connects to the address in `options`, and ignores their ring key.
  /// `loop` must outlive the link.
  PeerGossipLink(net::Loop& loop, PeerLinkOptions options, std::uint64_t random_seed);

  /// Sends a payload from dnode::compose_gossip() with this node's gossip sequence number `id`.
  /// While the link is down, it queues a copy for the next connection attempt. Returns false if the
  /// queue or the output is full.
  bool send(std::uint64_t id, std::string_view payload);
  /// Shortens the wait for the next connection attempt, because the peer may be back.
  void retry_soon() { link_.retry_soon(); }

 private:
  void on_peer_up(PeerLink& link) override;
  void on_peer_lost(PeerLink& /*link*/, std::string_view /*reason*/) override { pending_.clear(); }

  PeerStats stats_;  // Separate, because operators expect one link per worker and node.
  PeerLink link_;
  std::vector<std::pair<std::uint64_t, std::string>> pending_;
};

}  // namespace kvferry::ring
