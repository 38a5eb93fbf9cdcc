// RackShares: chooses the tokens of the nodes that join one rack.
//
// A token owns the arc that ends at it, so a new token inside an arc takes that arc's first part.
// Lengths are in steps, the distance between two places that keys can have.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "ring/topology/key_hash.h"
#include "ring/topology/token.h"

namespace kvferry::cli {

class RackShares {
 public:
  using Tokens = std::vector<ring::Token>;

  explicit RackShares(ring::KeyHash hash);

  /// Adds a node that is already in the rack.
  void add_owner(const Tokens& tokens);
  bool is_empty() const noexcept { return owner_by_end_.empty(); }

  // These return the tokens of `count` new nodes. Only the first is for an empty rack.

  std::vector<Tokens> divide_equally(std::size_t count) const;
  std::vector<Tokens> halve_widest(std::size_t count) const;
  /// Leaves the fullest node with as few keys as possible. If the new nodes join in their order, no
  /// key moves twice.
  std::vector<Tokens> take_evenly(std::size_t count) const;

 private:
  struct Arc {
    std::uint64_t begin = 0;
    std::uint64_t length = 0;
    std::size_t owner = 0;
  };

  std::vector<Arc> arcs() const;
  ring::Token token_at(std::uint64_t end) const;
  /// Takes `length` steps from the widest of `arcs`, and adds a token for each arc that it needs.
  void take(std::uint64_t length, std::vector<Arc>& arcs, Tokens& tokens) const;

  std::uint64_t step_places_;
  std::uint64_t step_count_;
  std::map<std::uint64_t, std::size_t> owner_by_end_;
  std::size_t owner_count_ = 0;
};

}  // namespace kvferry::cli
