// How the gossip of a NodeKeeper gets to other nodes.
#include <algorithm>
#include <memory>
#include <string>

#include "ring/node/node_keeper.h"

namespace kvferry::ring {
namespace {

/// A connection to a node outside of the ring is closed when it was not used for so many rounds.
/// That also limits their number, since a round has few such targets.
constexpr int kOutsiderIdleRoundsMax = 10;

}  // namespace

void NodeKeeper::send_round(const GossipRound& round, std::uint64_t random) {
  for (auto& [host, outsider] : talk_->outsiders) {
    ++outsider.idle_rounds;
  }
  for (const GossipAddress& target : round.targets) {
    const bool is_member = std::ranges::count(plan_->places, target.host, &PeerPlace::host) != 0;
    for (const std::string& payload : round.payloads) {
      if (is_member) {
        context_.gossip(target.host, payload);
      } else {
        tell_outsider(target, payload, random);
      }
    }
  }
  std::erase_if(talk_->outsiders, [](const auto& entry) {
    return entry.second.idle_rounds > kOutsiderIdleRoundsMax;
  });
}

void NodeKeeper::tell_outsider(const GossipAddress& target, std::string_view payload,
                               std::uint64_t random) {
  const net::Address address = find_address(target.host, target.port);
  if (!address.is_set()) {
    return;  // It is told when it speaks again, by which time its name has been looked up.
  }
  Outsider& outsider = talk_->outsiders[target.host];
  if (outsider.link == nullptr) {
    const PeerLinkOptions options{.address = address,
                                  .host = target.host,
                                  .is_same_dc = target.is_same_datacenter,
                                  .tls = target.is_same_datacenter
                                             ? plan_->tls.towards(config().datacenter)
                                             : plan_->tls.others,
                                  .buffer_bytes = config().buffer_bytes};
    outsider.link = std::make_unique<PeerGossipLink>(context_.loop, options, random);
  }
  outsider.idle_rounds = 0;
  outsider.link->send(outsider.payloads++, payload);
}

}  // namespace kvferry::ring
