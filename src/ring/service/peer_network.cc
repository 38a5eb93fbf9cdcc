#include "ring/service/peer_network.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence {
namespace {

/// Returns the worse of the states of two connections to one peer. Refused suggests that the peer's
/// process is not running, so the result is Refused only if both connections are, and otherwise
/// Down.
LinkState combined(LinkState first, LinkState second) {
  const LinkState worse = std::min(first, second);
  return worse == LinkState::Refused && first != second ? LinkState::Down : worse;
}

}  // namespace

PeerNetwork::PeerNetwork(net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
                         OnLink on_link)
    : loop_(loop), calls_(calls), stats_(stats), on_link_(std::move(on_link)) {}

void PeerNetwork::set_peers(std::span<const PeerAddress> addresses, std::uint32_t timeout_factor) {
  timeout_factor_ = timeout_factor;
  for (auto peer = peers_.begin(); peer != peers_.end();) {
    const auto wanted = std::ranges::find(addresses, peer->first, &PeerAddress::id);
    Connections& connections = peer->second;
    if (wanted == addresses.end() || wanted->name != connections.address.name ||
        wanted->link.address != connections.address.link.address) {
      if (!connections.address.is_resolving) {
        stop(connections);
      }
      peer = peers_.erase(peer);
      continue;
    }
    if (wanted->is_held_down || wanted->resets != connections.address.resets) {
      stop(connections);
    }
    connections.address = *wanted;
    start(connections);
    ++peer;
  }
  for (const PeerAddress& address : addresses) {
    if (!peers_.contains(address.id)) {
      add(address);
    }
  }
}

void PeerNetwork::add(const PeerAddress& address) {
  Connections& peer = peers_[address.id];
  peer.address = address;
  ring::PeerLinkOptions options = address.link;
  options.has_messages = true;
  options.unreachable_backoff_max = kUnreachableRetryDelayMax;
  for (const Channel channel : {Channel::Requests, Channel::Repair, Channel::Control}) {
    options.reports_progress = channel == Channel::Requests;
    peer.links.at(static_cast<std::size_t>(channel)) = std::make_unique<MessageLink>(
        loop_, calls_, channel == Channel::Requests ? stats_ : repair_stats_, options,
        [this, &peer] { report(peer); });
  }
  start(peer);
}

void PeerNetwork::start(Connections& peer) {
  if (peer.address.is_resolving && !peer.address.is_held_down) {
    return;
  }
  if (peer.address.is_held_down || !peer.address.link.address.is_set()) {
    stop(peer);
    return;
  }
  for (const auto& link : peer.links) {
    link->connection().set_tls(peer.address.link.tls);
    link->connection().start();
  }
}

void PeerNetwork::stop(Connections& peer) {
  for (const auto& link : peer.links) {
    link->stop();
  }
}

void PeerNetwork::report(Connections& peer) {
  LinkState state = peer.links.front()->state();
  for (const auto& link : peer.links) {
    state = combined(state, link->state());
  }
  if (std::exchange(peer.reported, state) != state) {
    on_link_(peer.address.id, state);
  }
}

bool PeerNetwork::send(NodeId peer, MessageType type, std::string_view payload,
                       base::Millis timeout, ReplyHandler& on_reply) {
  const auto connections = peers_.find(peer);
  const Channel channel = channel_of(type);
  return connections != peers_.end() &&
         connections->second.links.at(static_cast<std::size_t>(channel))
             ->send(type == MessageType::Hello ? MessageType::Submit : type, payload,
                    channel == Channel::Repair ? timeout : timeout * timeout_factor_, on_reply);
}

bool PeerNetwork::post(NodeId peer, Channel channel, std::string_view payload) {
  static_assert(static_cast<dnode::FrameType>(MessageType::Log) == dnode::FrameType::Post);

  const auto connections = peers_.find(peer);
  return connections != peers_.end() &&
         connections->second.links.at(static_cast<std::size_t>(channel))->post(payload);
}

/// Closes the connections to `peer` in a deferred task. The engine calls reset() from within a
/// connection's callback, where that connection cannot be closed.
void PeerNetwork::reset(NodeId peer) {
  resets_.insert(peer);
  loop_.defer(reset_task_);
}

void PeerNetwork::run_resets() {
  for (const NodeId id : std::exchange(resets_, {})) {
    if (const auto peer = peers_.find(id); peer != peers_.end()) {
      for (const auto& link : peer->second.links) {
        link->connection().abandon("the peer has sent no valid status");
      }
    }
  }
}

void PeerNetwork::excuse_silence(NodeId peer) {
  if (const auto connections = peers_.find(peer); connections != peers_.end()) {
    for (const auto& link : connections->second.links) {
      link->connection().excuse_silence();
    }
  }
}

void PeerNetwork::reconnect_now(NodeId peer) {
  if (const auto connections = peers_.find(peer); connections != peers_.end()) {
    for (const auto& link : connections->second.links) {
      link->connection().retry_soon();
    }
  }
}

void PeerNetwork::retry_all() {
  for (const auto& [peer, connections] : peers_) {
    reconnect_now(peer);
  }
}

}  // namespace kvferry::convergence
