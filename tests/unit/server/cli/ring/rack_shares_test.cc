#include "server/cli/ring/rack_shares.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ring/topology/ring_changes.h"

namespace kvferry::cli::rack_shares_test {
namespace {

using ring::KeyHash;

struct Rack {
  std::shared_ptr<const ring::Ring> layout() const {
    return ring::Ring::make({.hash = hash}, nodes).value();
  }
  void add(const RackShares::Tokens& tokens) {
    nodes.push_back({.tokens = tokens, .name = std::to_string(nodes.size())});
  }
  /// Returns the share of the keys that moves while the new nodes join in turn.
  double grow(std::size_t count) {
    RackShares shares(hash);
    for (const ring::RingNode& node : nodes) {
      shares.add_owner(node.tokens);
    }
    double moved = 0;
    for (const RackShares::Tokens& tokens : shares.take_evenly(count)) {
      const auto before = layout();
      add(tokens);
      for (const ring::RingMove& move : ring::find_moves(*before, *layout())) {
        moved += move.share;
      }
    }
    return moved;
  }

  KeyHash hash = KeyHash::Murmur;
  std::vector<ring::RingNode> nodes{};
};

Rack rack_of(std::size_t count, KeyHash hash) {
  Rack rack{hash};
  for (const RackShares::Tokens& tokens : RackShares(hash).divide_equally(count)) {
    rack.add(tokens);
  }
  return rack;
}

TEST(RackShares, KeepsTheSharesEvenAndMovesTheLeast) {
  for (const KeyHash hash : {KeyHash::Murmur, KeyHash::Crc32, KeyHash::ClusterSlot}) {
    for (const std::size_t added : {1U, 2U, 7U}) {
      for (Rack rack = rack_of(added, hash); rack.nodes.size() < 40;) {
        const double moved = rack.grow(added);
        const double even = 1 / static_cast<double>(rack.nodes.size());
        EXPECT_LT(std::ranges::max(rack.layout()->shares()), 1.01 * even);
        EXPECT_LT(moved, 1.01 * even * static_cast<double>(added));
      }
    }
  }
}

TEST(RackShares, GivesOneTokenInEachOldShareOnTheBorderOfASlot) {
  for (Rack rack = rack_of(1, KeyHash::ClusterSlot); rack.nodes.size() < 10;) {
    rack.grow(1);
    EXPECT_EQ(rack.nodes.back().tokens.size(), rack.nodes.size() - 1);
    for (const ring::Token& token : rack.nodes.back().tokens) {
      EXPECT_EQ((token.magnitude + 1) % ring::place_step(rack.hash), 0U);
    }
  }
}

TEST(RackShares, TakesOnlyFromTheFullestNodesOfAnUnevenRack) {
  Rack rack = rack_of(2, KeyHash::Murmur);
  rack.add({{.magnitude = 1U << 30U}});
  EXPECT_NEAR(rack.grow(1), 0.25, 1e-6);
  EXPECT_EQ(rack.nodes.back().tokens, RackShares::Tokens{{.magnitude = 3U << 30U}});
}

}  // namespace
}  // namespace kvferry::cli::rack_shares_test
