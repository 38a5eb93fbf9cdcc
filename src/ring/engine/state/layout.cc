#include "ring/engine/state/layout.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "ring/model/audit.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {
namespace {

constexpr unsigned kTokenSignShift = 32;

/// Returns the index of the rack of `self`. If that rack is gone because the node has left, it
/// returns another rack, preferably in the same datacenter.
std::uint32_t nearest_rack(const ring::Ring& ring, const RosterEntry& self) {
  const auto racks = ring.racks();
  const auto distance = [&](const ring::Ring::Rack& rack) {
    return std::pair(ring.datacenters()[rack.datacenter].name != self.datacenter,
                     rack.name != self.rack);
  };
  return static_cast<std::uint32_t>(std::ranges::min_element(racks, {}, distance) - racks.begin());
}

bool share_datacenter(const Owner& one, const Owner& other) {
  return one.datacenter == other.datacenter;
}

}  // namespace

RosterEntry entry_of(const ring::RingNode& node) {
  RosterEntry entry{.datacenter = node.datacenter, .rack = node.rack};
  for (const ring::Token& token : node.tokens) {
    entry.tokens.push_back((static_cast<std::uint64_t>(token.sign) << kTokenSignShift) |
                           token.magnitude);
  }
  std::ranges::sort(entry.tokens);
  return entry;
}

ring::RingNode node_of(const RosterEntry& entry) {
  ring::RingNode node{.datacenter = entry.datacenter, .rack = entry.rack};
  for (const std::uint64_t token : entry.tokens) {
    node.tokens.push_back({.sign = static_cast<ring::Token::Sign>(token >> kTokenSignShift),
                           .magnitude = static_cast<std::uint32_t>(token)});
  }
  return node;
}

const Owner* Range::find(NodeId id) const {
  const auto owner = std::ranges::find(owners, id, &Owner::id);
  return owner == owners.end() ? nullptr : &*owner;
}

base::Result<std::shared_ptr<const Layout>> Layout::make(const ring::RingOptions& options,
                                                         std::span<const RosterEntry> members,
                                                         const RosterEntry& self) {
  std::vector<ring::RingNode> nodes;
  std::vector<NodeId> ids;
  for (const RosterEntry& member : members) {
    // The ring breaks ties between equal tokens by name, so the name must be the same on every
    // node.
    nodes.emplace_back(node_of(member)).name = std::to_string(id_of(member));
    ids.push_back(id_of(member));
  }
  auto ring = ring::Ring::make(options, std::move(nodes));
  if (!ring) {
    return std::move(ring).error();
  }
  if ((*ring)->datacenters().size() > kDatacentersMax) {
    return base::Error(base::ErrorCode::Exhausted, "a ring with convergence may have at most " +
                                                       std::to_string(kDatacentersMax) +
                                                       " datacenters");
  }
  std::shared_ptr<Layout> layout(new Layout);
  layout->ring_ = std::move(ring).value();
  layout->fill_ranges(ids, self);
  KVF_AUDIT(layout->owned_.is_well_formed());
  layout->find_partners(id_of(self));
  std::ranges::sort(ids);
  layout->hash_ = hash_bytes(encode(ids));
  return std::shared_ptr<const Layout>(std::move(layout));
}

void Layout::fill_ranges(std::span<const NodeId> ids, const RosterEntry& self) {
  const NodeId own_id = id_of(self);
  const std::vector<std::uint32_t> racks = ring_->racks_from(nearest_rack(*ring_, self));
  ranges_.resize(ring_->group_count());
  for (std::uint32_t group = 0; group < ranges_.size(); ++group) {
    Range& range = ranges_[group];
    range.index = group;
    for (const std::uint32_t rack : racks) {
      range.owners.push_back({.id = ids[ring_->owners(group)[rack]],
                              .datacenter = ring_->racks()[rack].datacenter,
                              .rack = rack});
    }
    // The first owner is in this node's rack, so no other owner can be this node.
    KVF_AUDIT(range.find(own_id) == nullptr || range.owners.front().id == own_id);
    // The quorums of a range count on its owners being grouped by datacenter.
    KVF_AUDIT(
        std::cmp_equal(std::ranges::distance(range.owners | std::views::chunk_by(share_datacenter)),
                       ring_->datacenters().size()));
    range.is_own = range.owners.front().id == own_id;
  }
  std::uint64_t first = 0;
  for (const ring::Ring::Arc& arc : ring_->arcs()) {
    Range& range = ranges_[arc.group];
    range.places.append({first, arc.last});
    if (range.is_own) {
      owned_.append({first, arc.last});
    }
    range.leaders = range.owners;
    std::ranges::sort(range.leaders, {},
                      [&](const Owner& owner) { return hash_bytes(encode(owner.id), arc.last); });
    first = arc.last + 1;
  }
}

void Layout::find_partners(NodeId self) {
  std::set<std::pair<bool, NodeId>> by_distance;
  for (const Range& range : ranges_) {
    for (const Owner& owner : range.owners) {
      if (range.is_own && owner.id != self) {
        by_distance.emplace(owner.datacenter != range.local_datacenter(), owner.id);
      }
    }
  }
  for (const auto& [is_remote, id] : by_distance) {
    partners_.push_back(id);
  }
}

const Range* Layout::common_range(std::span<const std::string> keys) const {
  if (keys.empty()) {
    return nullptr;
  }
  const Range& range = range_of(keys.front());
  const bool is_common = std::ranges::all_of(
      keys.subspan(1), [&](const std::string& key) { return &range_of(key) == &range; });
  return is_common ? &range : nullptr;
}

}  // namespace kvferry::convergence
