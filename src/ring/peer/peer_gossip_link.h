// PeerGossipLink: a connection for gossip alone, to a node whose requests are encrypted.
//
// Nodes of the C implementation take encrypted gossip for a request, and one encrypted frame
// switches its connection for good. So gossip goes to them in the clear, apart from requests.
//
// Source:    protocol/dnode; docs/cluster-wire.md.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/peer/peer_link.h"

namespace kvferry::ring {

/// Payloads that wait for the connection. More are dropped: the next round says the same.
inline constexpr std::size_t kPendingGossipMax = 64;

class PeerGossipLink final : private PeerLinkHost {
 public:
  /// Connects to where `options` lead, without their ring key.
  PeerGossipLink(net::Loop& loop, PeerLinkOptions options, std::uint64_t random_seed);

  /// As PeerLink::gossip(), but waits for the next attempt to connect where it has to.
  bool send(std::uint64_t id, std::string_view payload);
  void retry_soon() { link_.retry_soon(); }

 private:
  void on_peer_up(PeerLink& link) override;
  void on_peer_lost(PeerLink& /*link*/, std::string_view /*reason*/) override { pending_.clear(); }

  PeerStats stats_;  // Kept apart: operators count on one connection for each worker and node.
  PeerLink link_;
  std::vector<std::pair<std::uint64_t, std::string>> pending_;
};

}  // namespace kvferry::ring
