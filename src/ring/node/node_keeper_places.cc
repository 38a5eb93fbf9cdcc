// The part of NodeKeeper that builds the rings of a NodePlan, from the discovered nodes and from
// the replication engine's list of members.
#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/number_text.h"
#include "ring/engine/engine.h"
#include "ring/engine/state/layout.h"
#include "ring/node/node_keeper.h"

namespace kvferry::ring {
namespace {

/// Returns the ring that consists of those `nodes` whose indexes are in `members`. `self` is this
/// node's index in `nodes`, and must be in `members`.
base::Result<RingPart> make_part(const RingOptions& options, const std::vector<RingNode>& nodes,
                                 std::vector<std::uint32_t> members, std::uint32_t self) {
  std::vector<RingNode> chosen;
  chosen.reserve(members.size());
  for (const std::uint32_t member : members) {
    chosen.push_back(nodes[member]);
  }
  auto ring = Ring::make(options, std::move(chosen));
  if (!ring) {
    return std::move(ring).error();
  }
  const auto place = std::ranges::find(members, self) - members.begin();
  return RingPart{.ring = std::move(ring).value(),
                  .self = static_cast<std::uint32_t>(place),
                  .members = std::move(members)};
}

}  // namespace

/// Returns the configured nodes with their addresses, in the order of nodes_of(): first this node,
/// and then its seeds.
std::vector<NodeKeeper::Place> NodeKeeper::places_of(const NodeConfig& config) {
  const NodeAddress& own = config.peer_address();
  std::vector<Place> places;
  places.push_back({.node = nodes_of(config).front(),
                    .host = own.path.empty() ? own.host : own.path,
                    .port = own.port,
                    .is_self = true});
  for (const Seed& seed : config.seeds) {
    RingNode node = node_of(seed);
    if (node != places.front().node) {
      places.push_back({.node = std::move(node), .host = seed.host, .port = seed.port});
    }
  }
  return places;
}

std::vector<NodeKeeper::Place> NodeKeeper::places_of(const MembershipSnapshot& known) {
  std::vector<Place> places;
  places.reserve(known.members.size());
  for (const Member& member : known.members) {
    places.push_back({.node = {.datacenter = member.datacenter,
                               .rack = member.rack,
                               .tokens = member.tokens,
                               .name = member.host + ":" + std::to_string(member.port)},
                      .host = member.host,
                      .port = member.port,
                      .is_self = member.is_self});
  }
  return places;
}

NodeKeeper::Place NodeKeeper::place_of(const convergence::Destination& destination) {
  Place place{.node = convergence::node_of(destination.entry), .host = destination.address};
  place.node.name = destination.address;
  if (const std::size_t colon = place.host.rfind(':');
      colon != std::string::npos &&
      base::read_number(std::string_view(place.host).substr(colon + 1), place.port)) {
    const std::size_t bracket = place.host.starts_with('[') && colon > 1 ? 1 : 0;
    place.host = place.host.substr(bracket, colon - (2 * bracket));
  }
  return place;
}

/// Returns the nodes that form the ring. Those are the members that the replication engine has
/// listed or, while it has listed none, the nodes discovered from the configuration, gossip or a
/// discovery service. The result keeps the order of the discovered nodes, so that the NodePlan does
/// not change as long as both lists have the same nodes.
std::vector<NodeKeeper::Place> NodeKeeper::member_places() const {
  if (directory_ == nullptr) {
    return discovered_;
  }
  std::map<convergence::NodeId, const convergence::Destination*> rest;
  for (const convergence::Destination& member : directory_->members) {
    rest[member.link] = &member;
  }
  std::vector<Place> places;
  for (const Place& place : discovered_) {
    const auto member = rest.find(convergence::id_of(place.node));
    if (place.is_self) {
      places.push_back(place);
    } else if (member != rest.end() && member->second->address == place.node.name) {
      places.push_back(place);
      rest.erase(member);
    }
  }
  for (const auto& [id, member] : rest) {
    places.push_back(place_of(*member));
  }
  return places;
}

PeerPlace NodeKeeper::peer_place_of(const Place& place, const NodePlan& before) {
  const auto known = std::ranges::find(before.places, place.host, &PeerPlace::host);
  const net::Address address =
      place.is_self ? net::Address() : find_address(place.host, place.port);
  const Name* const name = find_name(place.host, place.port);
  return {.host = place.host,
          .port = place.port,
          .address = address,
          .is_held_down = known != before.places.end() && known->is_held_down,
          .is_resolving = name != nullptr && !name->has_answer};
}

base::Result<void> NodeKeeper::set_places(NodePlan& plan) {
  std::vector<RingNode> nodes;
  std::vector<std::uint32_t> all;
  std::vector<std::uint32_t> near;
  std::vector<PeerPlace> peers;
  std::uint32_t self = 0;
  for (const Place& place : member_places()) {
    const auto member = static_cast<std::uint32_t>(nodes.size());
    self = place.is_self ? member : self;
    all.push_back(member);
    if (place.node.datacenter == plan.config.datacenter) {
      near.push_back(member);
    }
    peers.push_back(peer_place_of(place, plan));
    nodes.push_back(place.node);
  }
  auto whole = make_part(plan.config.ring, nodes, std::move(all), self);
  auto datacenter = make_part(plan.config.ring, nodes, std::move(near), self);
  if (!whole || !datacenter) {
    return whole ? std::move(datacenter).error() : std::move(whole).error();
  }
  if (plan.config.shadow_distribution) {
    RingOptions options = plan.config.ring;
    options.distribution = *plan.config.shadow_distribution;
    auto shadow = Ring::make(std::move(options), nodes);
    if (!shadow) {
      return std::move(shadow).error();
    }
    plan.shadow = std::move(shadow).value();
  }
  plan.probes.clear();
  for (std::size_t i = 0; directory_ != nullptr && i < directory_->probes.size(); ++i) {
    const Place place = place_of(directory_->probes[i]);
    plan.probes.push_back({directory_->probes[i].link, place.node, peer_place_of(place, plan)});
  }
  plan.whole = std::move(whole).value();
  plan.datacenter = std::move(datacenter).value();
  plan.places = std::move(peers);
  return {};
}

base::Result<void> NodeKeeper::set_discovered(std::vector<Place> places, NodePlan& plan) {
  std::vector<RingNode> nodes;
  std::ranges::transform(places, std::back_inserter(nodes), &Place::node);
  auto ring = Ring::make(plan.config.ring, std::move(nodes));
  if (!ring) {
    return std::move(ring).error();
  }
  const auto self = std::ranges::find(places, true, &Place::is_self) - places.begin();
  plan.discovered = {.ring = std::move(ring).value(), .self = static_cast<std::uint32_t>(self)};
  discovered_ = std::move(places);
  return set_places(plan);
}

void NodeKeeper::change_places(std::vector<Place> places) {
  auto plan = std::make_shared<NodePlan>(*plan_);
  const base::Result<void> made = set_discovered(std::move(places), *plan);
  publish_places(std::move(plan), made);
}

void NodeKeeper::follow_engine(std::shared_ptr<const convergence::Directory> directory,
                               std::string_view exclusion) {
  if (std::exchange(directory_, std::move(directory)) != directory_) {
    auto plan = std::make_shared<NodePlan>(*plan_);
    const base::Result<void> made = set_places(*plan);
    publish_places(std::move(plan), made);
  }
  // If the replication engine has a list of members that a majority has agreed on, which it may
  // have read from its store, the node knows the members even before the discovery service has
  // answered.
  const bool has_list = directory_ != nullptr && directory_->is_agreed;
  set_membership(plan_->knows_members || has_list,
                 gossip_state_ == nullptr ? plan_->has_lost_token : has_lost_token_to_gossip(),
                 exclusion);
}

void NodeKeeper::publish_places(std::shared_ptr<NodePlan> plan, const base::Result<void>& made) {
  if (!made) {
    context_.log.write(base::LogLevel::Error, "ring",
                       "ignoring membership update: it does not form a valid ring",
                       {{"error", made.error().text()}});
    return;
  }
  const bool has_same_members =
      plan->places == plan_->places &&
      std::ranges::equal(plan->whole.ring->nodes(), plan_->whole.ring->nodes());
  if (has_same_members && plan->probes == plan_->probes &&
      std::ranges::equal(plan->discovered.ring->nodes(), plan_->discovered.ring->nodes())) {
    return;  // The nodes and their addresses are unchanged, so the workers need no new plan.
  }
  if (!has_same_members) {
    context_.log.write(base::LogLevel::Notice, "ring", "the ring has changed",
                       {{"nodes", std::to_string(plan->places.size())}});
  }
  plan_ = std::move(plan);
  forget_unused_names();
  context_.publish();
}

}  // namespace kvferry::ring
