// Layout: the ranges of the ring and their owners, as one node sees them.
// A place is a key's position on the ring, and an owner is a node that holds a replica of a range.
// Pointers, references and spans that a layout returns are valid as long as the layout.
//
// Lifetime: immutable. An operation keeps the layout that it started with.
// Threads:  any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "ring/model/key_name.h"
#include "ring/model/node_state.h"
#include "ring/model/place_set.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {

/// A set of datacenters, with one bit for each index of Ring::datacenters().
using DatacenterSet = std::uint64_t;
inline constexpr std::size_t kDatacentersMax = 64;

constexpr DatacenterSet only_datacenter(std::uint32_t index) noexcept {
  return DatacenterSet{1} << index;
}

RosterEntry entry_of(const ring::RingNode& node);
/// Its name is empty.
ring::RingNode node_of(const RosterEntry& entry);
/// The name of the range with these places.
inline std::string name_of(const PlaceSet& places) {
  return std::to_string(places.front().last);
}

struct Owner {
  NodeId id = 0;
  std::uint32_t datacenter = 0;
  std::uint32_t rack = 0;
};

/// The keys that have the same owners.
struct Range {
  std::uint32_t index = 0;
  /// One for each rack. This node's rack comes first, and then the rest of its datacenter.
  std::vector<Owner> owners{};
  /// The owners in the order in which they lead, which is the same on every node.
  std::vector<Owner> leaders{};
  PlaceSet places{};
  bool is_own = false;

  std::uint32_t local_datacenter() const { return owners.front().datacenter; }
  /// Returns null if the node is not an owner.
  const Owner* find(NodeId id) const;
};

class Layout {
 public:
  /// `self` need not be among `members`.
  /// It fails if the members form no valid ring, or have more than kDatacentersMax datacenters.
  static base::Result<std::shared_ptr<const Layout>> make(const ring::RingOptions& options,
                                                          std::span<const RosterEntry> members,
                                                          const RosterEntry& self);

  std::uint64_t place_of(std::string_view key) const noexcept {
    return ring_->place_of(plain_key_of(key));
  }
  const Range& range_of(std::string_view key) const {
    return ranges_[ring_->group_of(plain_key_of(key))];
  }
  /// Returns null unless there are keys and all of them are in one range.
  const Range* common_range(std::span<const std::string> keys) const;
  /// Whether the ring has one range in one datacenter, so that each member has every key.
  bool is_one_group() const { return ranges().size() == 1 && datacenters().size() == 1; }
  std::span<const Range> ranges() const noexcept { return ranges_; }

  const ring::Ring& ring() const noexcept { return *ring_; }
  std::span<const ring::Ring::Datacenter> datacenters() const { return ring_->datacenters(); }
  std::uint32_t rack_count(std::uint32_t datacenter) const {
    return datacenters()[datacenter].rack_count;
  }
  DatacenterSet all_datacenters() const noexcept {
    return ~DatacenterSet{0} >> (kDatacentersMax - datacenters().size());
  }

  const PlaceSet& owned() const noexcept { return owned_; }
  /// The other owners of this node's ranges, those of its datacenter first.
  std::span<const NodeId> partners() const noexcept { return partners_; }
  /// Equal on two nodes exactly if they have the same members.
  std::uint64_t hash() const noexcept { return hash_; }

 private:
  Layout() = default;

  void fill_ranges(std::span<const NodeId> ids, const RosterEntry& self);
  void find_partners(NodeId self);

  std::shared_ptr<const ring::Ring> ring_;
  std::vector<Range> ranges_;
  PlaceSet owned_;
  std::vector<NodeId> partners_;
  std::uint64_t hash_ = 0;
};

/// Names the range within a sentence. The only range of a ring has no number in `status`.
inline std::string range_text(const Layout& layout, const std::string& name) {
  return layout.ranges().size() == 1 ? "the ring" : "the range " + name;
}

}  // namespace kvferry::convergence
