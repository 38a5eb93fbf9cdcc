#include "ring/engine/state/peers.h"

#include <algorithm>
#include <utility>

#include "ring/engine/state/local_state.h"
#include "ring/engine/state/node_runtime.h"
#include "ring/members/members.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

std::uint64_t hash_incarnation(NodeId id, const Stamp& stamp) {
  return stamp.is_zero() ? 0 : hash_bytes(encode(stamp), id);
}

}  // namespace

Peer& Peers::at(NodeId id) {
  Peer*& peer = index_[id];
  if (peer == nullptr) {
    peer = &peers_[id];
  }
  return *peer;
}

const Peer* Peers::find(NodeId id) const {
  const auto peer = index_.find(id);
  return peer == index_.end() ? nullptr : peer->second;
}

const NodeStatus* Peers::status(NodeId id) const {
  const Peer* const peer = find(id);
  const bool is_usable = peer != nullptr && peer->is_greeted && peer->status.has_value() &&
                         peer->compatibility == Compatibility::Compatible;
  return is_usable ? &*peer->status : nullptr;
}

const NodeStatus* Peers::in_step(NodeId id) const {
  const NodeStatus* const known = status(id);
  const bool is_in_step = known != nullptr && known->is_store_ready &&
                          known->ring_hash == node_.layout().hash() &&
                          known->state.epoch == state_.epoch();
  return is_in_step ? known : nullptr;
}

bool Peers::is_up(NodeId id) const {
  return id == node_.self() || status(id) != nullptr;
}

bool Peers::has_store(NodeId id) const {
  if (id == node_.self()) {
    return !state_.is_closed();
  }
  const NodeStatus* const known = status(id);
  return known != nullptr && known->condition != Condition::StoreDown;
}

bool Peers::is_responsive(NodeId id) const {
  const Peer* const peer = find(id);
  const bool is_late =
      peer != nullptr && peer->asked_at.has_value() &&
      node_.environment.now() - *peer->asked_at >
          node_.settings.status_interval + node_.timeouts.pause_of(id, node_.environment.now());
  return !is_late && has_store(id);
}

bool Peers::refuses_writes(NodeId id) const {
  const NodeStatus* const known = status(id);
  return id == node_.self() ? state_.is_full() : known != nullptr && known->is_full;
}

bool Peers::is_doubted(NodeId id) const {
  const NodeStatus* const known = status(id);
  return id == node_.self() ? state_.doubt().exists() : known != nullptr && known->doubt().exists();
}

/// Whether the member may have correct data for all of `places`. Only the member's own status can
/// show that it has not. A member that is silent, or whose store is closed, may be intact.
bool Peers::may_be_intact(NodeId id, const PlaceSet& places) const {
  if (node_.roster.find(id) == nullptr || is_doubted(id)) {
    return false;
  }
  const NodeStatus* const known = status(id);
  return known == nullptr || !known->is_store_ready || known->state.complete.contains(places) ||
         known->state.outgoing.contains(places);
}

bool Peers::defers(std::span<const NodeId> replicas, const PlaceSet& places) const {
  const auto is_intact = [&](NodeId id) { return may_be_intact(id, places); };
  return state_.is_unfit_source() &&
         2 * std::ranges::count_if(replicas, is_intact) > std::ssize(replicas);
}

bool Peers::defers(std::string_view key) const {
  if (!state_.doubt().distrusts_values()) [[likely]] {
    return false;
  }
  const Range& range = node_.layout().range_of(key);
  std::vector<NodeId> replicas;
  for (const Owner& owner : range.owners) {
    if (owner.datacenter == range.local_datacenter()) {
      replicas.push_back(owner.id);
    }
  }
  return range.is_own && defers(replicas, range.places);
}

bool Peers::has_fit_leader(std::span<const NodeId> replicas, const PlaceSet& places) const {
  return std::ranges::any_of(replicas, [&](NodeId id) {
    const NodeStatus* const known = in_step(id);
    const bool may_lead = known != nullptr && !known->is_stopping && !known->is_full;
    return may_lead && is_responsive(id) && known->state.complete.contains(places);
  });
}

bool Peers::can_reach(const Range& range, const Demand& demand) const {
  std::uint32_t racks = 0;
  std::uint32_t available = 0;
  for (std::size_t i = 0; i < range.owners.size(); ++i) {
    const Owner& owner = range.owners[i];
    if (!demand.includes(owner.datacenter)) {
      continue;
    }
    ++racks;
    available += has_store(owner.id) ? 1U : 0U;
    if (i + 1 == range.owners.size() || range.owners[i + 1].datacenter != owner.datacenter) {
      if (available < demand.votes_needed(racks)) {
        return false;
      }
      racks = 0;
      available = 0;
    }
  }
  return true;
}

bool Peers::is_settling() const {
  return std::ranges::any_of(node_.roster.others(), [this](NodeId id) {
    const Peer* const peer = find(id);
    if (peer == nullptr || peer->link == LinkState::Untried) {
      return !node_.roster.find(id)->address.empty();
    }
    return peer->link == LinkState::Up && !peer->is_greeted &&
           (members_.is_open(id) || members_.is_opening(id));
  });
}

bool Peers::is_stopped(NodeId id) const {
  // Count a refused connection only if it went to the member's present address, and not to the
  // address of a host that has been replaced.
  const Peer* const peer = find(id);
  return peer != nullptr && peer->link == LinkState::Refused && members_.is_dialing(id);
}

bool Peers::has_voter_in(const Stamp& epoch) const {
  return std::ranges::any_of(peers_, [&](const auto& entry) {
    const std::optional<NodeStatus>& last = entry.second.status;
    return last.has_value() && last->state.epoch == epoch && !last->state.complete.empty();
  });
}

bool Peers::has_previous_release() const {
  return std::ranges::any_of(node_.roster.others(), [this](NodeId id) {
    const NodeStatus* const known = status(id);
    return known != nullptr && known->is_previous_release();
  });
}

bool Peers::are_caches(const Range& range) const {
  return std::ranges::all_of(range.owners, [this](const Owner& owner) {
    const auto known = incarnations_.find(owner.id);
    if (known == incarnations_.end()) {
      // Nothing is known of this replica's store. Assume that it is a cache if this node's own
      // store is a cache and this node has no agreed list of members. That is the situation after a
      // whole ring of caches has restarted, when no node remembers anything about a member that is
      // still down.
      return state_.opening().is_volatile && !members_.list().exists();
    }
    return known->second.is_volatile;
  });
}

bool Peers::learn(const Incarnation& incarnation) {
  const Stamp known = this->incarnation(incarnation.node);
  if (incarnation.stamp <= known || node_.roster.find(incarnation.node) == nullptr) {
    return false;
  }
  incarnations_hash_ = incarnations_hash() ^ hash_incarnation(incarnation.node, known) ^
                       hash_incarnation(incarnation.node, incarnation.stamp);
  incarnations_[incarnation.node] = incarnation;
  node_.clock.observe(incarnation.stamp);
  views_.clear();
  return true;
}

Stamp Peers::incarnation(NodeId id) const {
  const auto known = incarnations_.find(id);
  return known == incarnations_.end() ? Stamp{} : known->second.stamp;
}

void Peers::set_item_bytes_max(NodeId id, std::uint64_t limit) {
  if (std::exchange(at(id).item_bytes_max, limit) != limit) {
    limited_roster_.reset();
  }
}

std::uint64_t Peers::item_bytes_max() {
  if (std::exchange(limited_roster_, node_.roster.hash()) == node_.roster.hash()) {
    return item_bytes_max_;
  }
  item_bytes_max_ = 0;
  for (const NodeId id : node_.roster.others()) {
    const Peer* const peer = find(id);
    if (peer == nullptr || peer->item_bytes_max == 0) {
      continue;
    }
    if (item_bytes_max_ == 0 || peer->item_bytes_max < item_bytes_max_) {
      item_bytes_max_ = peer->item_bytes_max;
    }
  }
  return item_bytes_max_;
}

bool Peers::take_incarnations(NodeId sender, NodeStatus& status) {
  const bool are_known = status.log && status.log->incarnations_hash == incarnations_hash();
  bool has_news = false;
  for (const Incarnation& one : std::exchange(status.incarnations, {})) {
    has_news = (!are_known && learn(one)) || has_news;
    if (one.node == sender || one.node == node_.self()) {
      status.incarnations.push_back(one);
    }
  }
  return has_news;
}

std::vector<Incarnation> Peers::incarnations_for(NodeId receiver) {
  const Peer* const peer = find(receiver);
  std::vector<Incarnation> listed;
  if (peer != nullptr && peer->status && peer->status->log &&
      peer->status->log->incarnations_hash == incarnations_hash()) {
    for (const NodeId id : {node_.self(), receiver}) {
      if (const auto known = incarnations_.find(id); known != incarnations_.end()) {
        listed.push_back(known->second);
      }
    }
    return listed;
  }
  listed.reserve(incarnations_.size() + 2);
  for (const auto& [id, known] : incarnations_) {
    listed.push_back(known);
  }
  return listed;
}

std::uint64_t Peers::incarnations_hash() {
  if (std::exchange(hashed_roster_, node_.roster.hash()) != node_.roster.hash()) {
    incarnations_hash_ = 0;
    for (const auto& [id, member] : node_.roster.all()) {
      incarnations_hash_ ^= hash_incarnation(id, incarnation(id));
    }
  }
  return incarnations_hash_;
}

View Peers::view(const Range& range) {
  const Layout& layout = node_.layout();
  KVF_AUDIT(range.index < layout.ranges().size() &&
            layout.ranges()[range.index].places == range.places);
  if (views_.empty() || views_ring_hash_ != layout.hash()) {
    views_.assign(layout.ranges().size(), 0);
    views_ring_hash_ = layout.hash();
  }
  View& view = views_[range.index];
  if (view == 0) {
    for (const Owner& owner : range.owners) {
      if (owner.datacenter == range.local_datacenter()) {
        view ^= hash_bytes(encode(Incarnation{owner.id, incarnation(owner.id)}));
      }
    }
    const View rack_count = layout.rack_count(range.local_datacenter());
    view = (view & ~kViewOwnersMask) | std::min(rack_count, kViewOwnersMask);
  }
  return view;
}

}  // namespace kvferry::convergence
