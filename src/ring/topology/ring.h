// Ring maps a key to the nodes that hold its replicas.
//
// Each rack holds every key once. Its nodes claim tokens, and a key belongs to the first token at
// or after the key's hash. A key therefore has one replica in every rack of every datacenter.
//
//   rack a   |---- a1 ----|---- a2 ----|      The token ranges of all racks together divide the
//   rack b   |-- b1 --|------- b2 -----|      ring into arcs. Each arc has one group of owners:
//   groups   |   0    | 1 |     2      |      {a1 b1} {a1 b2} {a2 b2}
//
// One lookup finds a key's group, and multi-key requests are split by group. A node that is down
// still owns its keys, so the caller must check its health.
//
// With `random_slicing`, a rack is divided into equal slices instead, one per node, in token order.
// (Dynomite's rewrite uses the order in which each node met the others, so its nodes disagree.)
//
// Source: observed on running nodes of Netflix Dynomite (tests/data/ring).
// Errors: make() rejects nodes that do not form a valid ring. Lookups cannot fail.
// Lifetime: a ring is immutable, and a membership change publishes a new one.
// Threads: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "proxy/placement/hash_ring.h"
#include "ring/topology/key_hash.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

/// The limit on the tokens of all nodes together.
inline constexpr std::size_t kRingTokensMax = std::size_t{1} << 20;
/// The limit on the owner table (groups times racks), whose entries take 4 bytes each.
inline constexpr std::size_t kRingOwnersMax = std::size_t{1} << 26;

enum class Distribution : std::uint8_t { Vnode, RandomSlicing };

struct RingOptions {
  KeyHash hash = KeyHash::Murmur;
  std::string hash_tag{};  // Empty, or two delimiters that enclose the hashed part of a key.
  Distribution distribution = Distribution::Vnode;

  friend bool operator==(const RingOptions&, const RingOptions&) = default;
};

struct RingNode {
  std::string datacenter{};
  std::string rack{};
  std::vector<Token> tokens{};  // At least one.
  std::string name{};           // Shown to operators; also breaks ties between equal tokens.

  friend bool operator==(const RingNode&, const RingNode&) = default;
};

class Ring {
 public:
  /// The positions after the previous arc, up to and including `last`.
  struct Arc {
    std::uint64_t last = 0;
    std::uint32_t group = 0;
  };
  struct Rack {
    std::string name{};
    std::uint32_t datacenter = 0;
  };
  /// The racks of a datacenter are adjacent in racks().
  struct Datacenter {
    std::string name{};
    std::uint32_t first_rack = 0;
    std::uint32_t rack_count = 0;
  };

  /// The order of `nodes` determines their indices, but does not affect which node owns a key.
  static base::Result<std::shared_ptr<const Ring>> make(RingOptions options,
                                                        std::vector<RingNode> nodes);

  /// Returns the group of nodes that owns `key`. It is below group_count().
  std::uint32_t group_of(std::string_view key) const noexcept {
    return group_count_ == 1 ? 0 : group_at(place_of(key));
  }
  /// Returns the nodes of a group, one per rack, as indices into nodes().
  std::span<const std::uint32_t> owners(std::uint32_t group) const noexcept {
    return std::span(owners_).subspan(group * racks_.size(), racks_.size());
  }
  std::uint32_t group_count() const noexcept { return group_count_; }

  /// Returns the part of `key` between the hash tags, or the whole key if that part is empty.
  /// (Dynomite leaves a key with an empty tag on the node that received it, or crashes.)
  std::string_view hashed_part(std::string_view key) const noexcept;
  /// Returns the position of `key` on the ring.
  std::uint64_t place_of(std::string_view key) const noexcept;
  /// Returns the group that owns a position from place_of().
  std::uint32_t group_at(std::uint64_t place) const noexcept;

  const RingOptions& options() const noexcept { return options_; }
  std::span<const RingNode> nodes() const noexcept { return nodes_; }
  /// Sorted by datacenter, then by name.
  std::span<const Rack> racks() const noexcept { return racks_; }
  std::span<const Datacenter> datacenters() const noexcept { return datacenters_; }
  std::uint32_t rack_of(std::uint32_t node) const noexcept { return rack_of_node_[node]; }
  std::span<const Arc> arcs() const noexcept { return arcs_; }
  /// Returns the largest position that a key can have.
  std::uint64_t last_place() const noexcept;

  /// Returns the racks in the order in which a node of `rack` prefers them: its own, the rest of
  /// its datacenter, then each other datacenter. The first rack of a remote datacenter depends on
  /// `rack`, which spreads the traffic between datacenters.
  std::vector<std::uint32_t> racks_from(std::uint32_t rack) const;

  /// Returns each node's fraction of the keys of its rack, assuming that keys hash evenly.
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
  placement::HashRing tokens_;  // An index of the arcs for fast lookups; empty with slices.
};

}  // namespace kvferry::ring
