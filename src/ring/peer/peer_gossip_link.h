// PeerGossipLink is a separate, gossip-only connection to a node whose requests are encrypted.
//
// Netflix Dynomite's nodes mistake encrypted gossip for a request, and one encrypted frame switches
// a connection to encryption permanently. Gossip therefore needs its own connection, which does not
// use the ring's encryption key.
//
// Source: core/protocol/dnode defines the frames; see also docs/reference/ring.md.
// Threads: Only one worker thread uses a link.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/peer/peer_link.h"

namespace kvferry::ring {

/// At most this many gossip payloads wait for the connection. Further payloads are dropped, because
/// the next gossip round repeats their content.
inline constexpr std::size_t kPendingGossipMax = 64;

class PeerGossipLink final : private PeerLinkHost {
 public:
  /// Connects to the address in `options`, but ignores options.ring_key, so its frames are not
  /// encrypted with that key. `loop` must outlive the link.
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

  /// This link is left out of the worker's metrics, because operators expect those to show one link
  /// per worker and peer.
  PeerStats stats_;
  PeerLink link_;
  std::vector<std::pair<std::uint64_t, std::string>> pending_;
};

}  // namespace kvferry::ring
