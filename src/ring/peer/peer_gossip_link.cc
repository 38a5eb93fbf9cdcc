#include "ring/peer/peer_gossip_link.h"

namespace kvferry::ring {
namespace {

PeerLinkOptions without_ring_key(PeerLinkOptions options) {
  options.ring_key = nullptr;
  return options;
}

}  // namespace

PeerGossipLink::PeerGossipLink(net::Loop& loop, PeerLinkOptions options, std::uint64_t random_seed)
    : link_(*this, loop, stats_, without_ring_key(std::move(options)), random_seed) {
  link_.start();
}

bool PeerGossipLink::send(std::uint64_t id, std::string_view payload) {
  if (link_.is_up()) {
    return link_.gossip(id, payload);
  }
  if (pending_.size() >= kPendingGossipMax) {
    return false;
  }
  pending_.emplace_back(id, payload);
  return true;
}

void PeerGossipLink::on_peer_up(PeerLink& link) {
  for (const auto& [id, payload] : std::exchange(pending_, {})) {
    link.gossip(id, payload);
  }
}

}  // namespace kvferry::ring
