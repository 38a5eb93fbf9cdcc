// The part of NodeKeeper that resolves the peers' DNS names, and chooses an address for each peer.
#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ring/node/node_keeper.h"

namespace kvferry::ring {
namespace {

/// For this long after a name has moved, an answer with only its former address counts as outdated.
/// Kubernetes' DNS caches keep an answer for 30 seconds by default.
constexpr base::Millis kStaleAnswerTimeMax{60'000};

}  // namespace

NodeKeeper::Name::Name(NodeKeeper& keeper, std::string host, std::uint16_t port)
    : dns(keeper.context_.loop, keeper.context_.resolver, std::move(host), port,
          [this, &keeper](const auto& answer) { keeper.on_resolved(*this, answer); }) {}

NodeKeeper::Name* NodeKeeper::find_name(const std::string& host, std::uint16_t port) const {
  const auto known = std::ranges::find_if(names_, [&](const std::unique_ptr<Name>& name) {
    return name->dns.host() == host && name->dns.port() == port;
  });
  return known == names_.end() ? nullptr : known->get();
}

/// Returns the address in use for `host`. If `host` is a name that has not been resolved yet,
/// starts a lookup and returns an unset address.
net::Address NodeKeeper::find_address(const std::string& host, std::uint16_t port) {
  if (auto address = net::Address::from_ip(host, port)) {
    return *address;
  }
  if (const Name* const known = find_name(host, port)) {
    return known->address;
  }
  names_.push_back(std::make_unique<Name>(*this, host, port));
  if (is_started_) {
    // A name in /etc/hosts resolves synchronously, so the address below may already be set.
    names_.back()->dns.start();
  }
  return names_.back()->address;
}

void NodeKeeper::on_resolved(Name& name, const base::Result<net::Resolution>& answer) {
  name.is_nonexistent = !answer && answer.error().code() == base::ErrorCode::NotFound;
  const bool is_first = !std::exchange(name.has_answer, true);
  if (!answer) {
    context_.log.write(base::LogLevel::Warning, "ring", "cannot resolve the name of a node",
                       {{"node", name.dns.host()}, {"error", answer.error().text()}});
    if (is_first) {
      renew_address(name);
    }
    return;
  }
  // A cluster has several DNS caches, and one of them may still hold the address that the node has
  // left. Following that answer would close working connections in the middle of a rolling update.
  const base::SteadyTime now = context_.loop.now();
  const bool is_return =
      answer->addresses == std::vector{name.former} && now - name.moved_at < kStaleAnswerTimeMax;
  if (!std::exchange(name.has_failed, false) && is_return) {
    return;
  }
  if (const net::Address before = name.address; net::update_address(name.address, *answer)) {
    name.former = is_return ? net::Address() : before;
    name.moved_at = now;
    renew_address(name);
  }
}

PeerSet NodeKeeper::nonexistent_peers() const {
  PeerSet peers;
  for (const std::unique_ptr<Name>& name : names_) {
    if (name->is_nonexistent) {
      peers.emplace(name->dns.host(), name->dns.port());
    }
  }
  return peers;
}

void NodeKeeper::on_peer_failed(const PeerPlace& peer) {
  Name* const name = find_name(peer.host, peer.port);
  // The peer may have changed its address, or left the ring, since the worker reported the failure.
  const auto place = std::ranges::find(plan_->places, peer.address, &PeerPlace::address);
  if (name == nullptr || place == plan_->places.end()) {
    return;
  }
  name->has_failed = true;
  if (name->search == nullptr) {
    const auto member = static_cast<std::size_t>(place - plan_->places.begin());
    name->search = std::make_unique<backend::AddressSearch>(backend::AddressSearch::Setup{
        .loop = context_.loop,
        .timeout = backend::kAddressCheckTimeout,
        .question = backend::connection_question(),
        .tls = plan_->tls.towards(plan_->whole.ring->nodes()[member].datacenter),
        .host = peer.host,
        .on_found = [this, name](const net::Address& found) { on_address_found(*name, found); }});
  }
  name->dns.refresh();
  if (name->dns.addresses().size() > 1) {
    name->search->start(name->address, name->dns.addresses());
  }
}

void NodeKeeper::on_wrong_peer() {
  for (const std::unique_ptr<Name>& name : names_) {
    name->has_failed = true;
    name->dns.refresh();
  }
}

void NodeKeeper::on_address_found(Name& name, const net::Address& address) {
  // DNS may have removed this address from the name while the search was running.
  if (std::ranges::count(name.dns.addresses(), address) == 0) {
    return;
  }
  context_.log.write(base::LogLevel::Notice, "ring", "using another address of a node",
                     {{"node", name.dns.host()},
                      {"unreachable", name.address.to_string()},
                      {"address", address.to_string()}});
  name.address = address;
  renew_address(name);
}

void NodeKeeper::renew_address(const Name& name) {
  auto plan = std::make_shared<NodePlan>(*plan_);
  const auto renew = [&name](PeerPlace& place) {
    if (place.host == name.dns.host() && place.port == name.dns.port()) {
      place.address = name.address;
      place.is_resolving = false;
    }
  };
  std::ranges::for_each(plan->places, renew);
  std::ranges::for_each(plan->probes, renew, &Probe::place);
  plan_ = std::move(plan);
  context_.publish();
}

}  // namespace kvferry::ring
