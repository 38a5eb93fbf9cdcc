// Ring: which nodes have copies of a key.
//
// Each rack is a ring of its own and has every key once: its nodes claim tokens, and a key belongs
// to the first token that is not before it, in every rack of every datacenter. So a key has as many
// copies as there are racks.
//
//   rack a   |---- a1 ----|---- a2 ----|      arcs of the racks, laid over each other, make the
//   rack b   |-- b1 --|------- b2 -----|      arcs of the ring. Each has one group of owners:
//   groups   |   0    | 1 |     2      |      {a1 b1} {a1 b2} {a2 b2}
//
// One look-up finds the group, and requests of several keys are cut up by group. Nodes that are
// down keep their keys here; whoever asks them has to know.
//
// Under `random_slicing` a rack is cut into slices of equal size instead, one a node, in the order
// of their tokens. (The program that has invented it takes them in the order in which each node has
// met the others, so its nodes disagree.)
//
// Source:    observed on running nodes of Netflix Dynomite (tests/data/ring).
// Errors:    make() refuses what is no ring; look-ups cannot fail.
// Lifetime:  immutable; published as a snapshot when the members change.
// Threads:   any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "placement/hash_ring.h"
#include "ring/topology/key_hash.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

/// Tokens of all nodes together.
inline constexpr std::size_t kRingTokensMax = std::size_t{1} << 20;
/// Owners of all groups together: what the table of a ring may take, in numbers of 4 bytes.
inline constexpr std::size_t kRingOwnersMax = std::size_t{1} << 26;

enum class Distribution : std::uint8_t { Vnode, RandomSlicing };

struct RingOptions {
  KeyHash hash = KeyHash::Murmur;
  std::string hash_tag{};  // Empty, or two bytes: only what is between them is hashed.
  Distribution distribution = Distribution::Vnode;

  friend bool operator==(const RingOptions&, const RingOptions&) = default;
};

/// A node as the ring sees it.
struct RingNode {
  std::string datacenter{};
  std::string rack{};
  std::vector<Token> tokens{};  // At least one.
  std::string name{};           // For people; also decides between equal tokens.

  friend bool operator==(const RingNode&, const RingNode&) = default;
};

class Ring {
 public:
  /// The places up to `last`, from behind those of the arc before.
  struct Arc {
    std::uint64_t last = 0;
    std::uint32_t group = 0;
  };
  struct Rack {
    std::string name{};
    std::uint32_t datacenter = 0;
  };
  /// Its racks stand side by side.
  struct Datacenter {
    std::string name{};
    std::uint32_t first_rack = 0;
    std::uint32_t rack_count = 0;
  };

  /// The result does not depend on the order of `nodes`, but for the numbers that they have.
  static base::Result<std::shared_ptr<const Ring>> make(RingOptions options,
                                                        std::vector<RingNode> nodes);

  /// The group that has `key`.
  std::uint32_t group_of(std::string_view key) const noexcept {
    return group_count_ == 1 ? 0 : group_at(place_of(key));
  }
  /// The nodes of a group, one for each rack: places in nodes().
  std::span<const std::uint32_t> owners(std::uint32_t group) const noexcept {
    return std::span(owners_).subspan(group * racks_.size(), racks_.size());
  }
  std::uint32_t group_count() const noexcept { return group_count_; }

  /// The bytes of `key` that are hashed: what is between the tags, unless that is nothing. (The
  /// original leaves a key with nothing between them to whoever is asked, or dies of it.)
  std::string_view hashed_part(std::string_view key) const noexcept;
  /// Where `key` is among the arcs.
  std::uint64_t place_of(std::string_view key) const noexcept;
  std::uint32_t group_at(std::uint64_t place) const noexcept;

  const RingOptions& options() const noexcept { return options_; }
  std::span<const RingNode> nodes() const noexcept { return nodes_; }
  /// Sorted by datacenter, then by name.
  std::span<const Rack> racks() const noexcept { return racks_; }
  std::span<const Datacenter> datacenters() const noexcept { return datacenters_; }
  std::uint32_t rack_of(std::uint32_t node) const noexcept { return rack_of_node_[node]; }
  std::span<const Arc> arcs() const noexcept { return arcs_; }
  /// The last place that keys can have.
  std::uint64_t last_place() const noexcept;

  /// In which order a node of `rack` turns to the racks: its own one, the others of its datacenter
  /// behind it, then those of each other datacenter, which begin with another one for each rack, so
  /// that they share what is sent there.
  std::vector<std::uint32_t> racks_from(std::uint32_t rack) const;

  /// Of each node the part of all keys that it has in its rack, if keys hash evenly.
  std::vector<double> shares() const;

 private:
  Ring(RingOptions options, std::vector<RingNode> nodes);

  void find_racks();
  std::vector<Arc> arcs_of_rack(std::uint32_t rack) const;
  bool lay_racks();

  RingOptions options_;
  std::vector<RingNode> nodes_;
  std::vector<std::uint32_t> rack_of_node_;
  std::vector<Rack> racks_;
  std::vector<Datacenter> datacenters_;
  std::vector<Arc> arcs_;
  std::vector<std::uint32_t> owners_;  // A row of racks_.size() nodes for each group.
  std::uint32_t group_count_ = 0;
  placement::HashRing tokens_;  // The arcs again, for fast look-ups; empty for slices.
};

}  // namespace kvferry::ring
