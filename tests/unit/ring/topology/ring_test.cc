#include "ring/topology/ring.h"

#include <algorithm>
#include <cmath>
#include <random>

#include <gtest/gtest.h>

#include "ring/topology/token.h"
#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::ring_test {
namespace {

RingNode node(std::string datacenter, std::string rack, const std::vector<std::uint32_t>& tokens,
              std::string name) {
  RingNode made{.datacenter = std::move(datacenter),
                .rack = std::move(rack),
                .tokens = {},
                .name = std::move(name)};
  for (const std::uint32_t token : tokens) {
    made.tokens.push_back(*parse_token(std::to_string(token)));
  }
  return made;
}

std::string names_of(const Ring& ring, std::uint32_t group) {
  std::string names;
  for (const std::uint32_t owner : ring.owners(group)) {
    names += (names.empty() ? "" : " ") + ring.nodes()[owner].name;
  }
  return names;
}

TEST(Ring, GivesAKeyToTheFirstTokenThatIsNotBeforeIt) {
  const auto ring = make_ring({}, {node("dc", "r", {0}, "a"), node("dc", "r", {1431655765}, "b"),
                                   node("dc", "r", {2863311530U}, "c")});
  const auto owner_at = [&](std::uint64_t place) { return names_of(*ring, ring->group_at(place)); };
  EXPECT_EQ(owner_at(1), "b");
  EXPECT_EQ(owner_at(1431655765), "b");
  EXPECT_EQ(owner_at(1431655766), "c");
  EXPECT_EQ(owner_at(2863311530U), "c");
  EXPECT_EQ(owner_at(2863311531U), "a");
  EXPECT_EQ(owner_at(4294967295U), "a");
  // The text "0" is before all hashes, so the hash 0 belongs to the next token.
  EXPECT_EQ(owner_at(0), "b");
}

TEST(Ring, HasOneGroupForEachSetOfOwners) {
  const auto ring = make_ring({}, {node("dc", "a", {1000}, "a1"), node("dc", "a", {3000}, "a2"),
                                   node("dc", "b", {2000}, "b1"), node("dc", "b", {4000}, "b2"),
                                   node("dc", "c", {5}, "c1")});
  EXPECT_EQ(names_of(*ring, ring->group_at(1000)), "a1 b1 c1");
  EXPECT_EQ(names_of(*ring, ring->group_at(1001)), "a2 b1 c1");
  EXPECT_EQ(names_of(*ring, ring->group_at(3000)), "a2 b2 c1");
  EXPECT_EQ(names_of(*ring, ring->group_at(3001)), "a1 b2 c1");
  EXPECT_EQ(names_of(*ring, ring->group_at(4001)), "a1 b1 c1");
  EXPECT_EQ(ring->group_at(4001), ring->group_at(7));
  EXPECT_EQ(ring->group_count(), 4U);
}

TEST(Ring, TakesSeveralTokensOfOneNode) {
  const auto ring =
      make_ring({}, {node("dc", "r", {100, 300}, "a"), node("dc", "r", {200, 400}, "b")});
  EXPECT_EQ(names_of(*ring, ring->group_at(250)), "a");
  EXPECT_EQ(names_of(*ring, ring->group_at(350)), "b");
  EXPECT_EQ(names_of(*ring, ring->group_at(401)), "a");
}

TEST(Ring, IsTheSameForEveryOrderOfItsNodes) {
  std::mt19937 random(20261224);  // NOLINT(cert-msc51-cpp): the same run every time
  std::vector<RingNode> nodes;
  for (int at = 0; at < 60; ++at) {
    const std::string rack(1, static_cast<char>('a' + at % 3));
    nodes.push_back(
        node(at % 2 == 0 ? "east" : "west", rack,
             {static_cast<std::uint32_t>(random()), static_cast<std::uint32_t>(random()) % 50},
             "node" + std::to_string(at)));
  }
  const auto first = make_ring({}, nodes);
  std::ranges::shuffle(nodes, random);
  const auto second = make_ring({}, nodes);
  for (int at = 0; at < 100'000; ++at) {
    const std::string key = "key:" + std::to_string(random());
    ASSERT_EQ(names_of(*first, first->group_of(key)), names_of(*second, second->group_of(key)))
        << key;
  }
}

TEST(Ring, CutsARackIntoEqualSlices) {
  const RingOptions options{.hash = KeyHash::Murmur3X64,
                            .distribution = Distribution::RandomSlicing};
  const auto ring = make_ring(options, {node("dc", "r", {30}, "c"), node("dc", "r", {10}, "a"),
                                        node("dc", "r", {20}, "b")});
  constexpr std::uint64_t kSize = ~std::uint64_t{0} / 3;
  EXPECT_EQ(names_of(*ring, ring->group_at(0)), "a");
  EXPECT_EQ(names_of(*ring, ring->group_at(kSize - 1)), "a");
  EXPECT_EQ(names_of(*ring, ring->group_at(kSize)), "b");
  EXPECT_EQ(names_of(*ring, ring->group_at(2 * kSize)), "c");
  EXPECT_EQ(names_of(*ring, ring->group_at(~std::uint64_t{0})), "c");
  for (const double share : ring->shares()) {
    EXPECT_NEAR(share, 1.0 / 3, 1e-9);
  }
}

TEST(Ring, TellsWhatPartOfTheKeysEachNodeHas) {
  const auto ring =
      make_ring({}, {node("dc", "a", {0}, "a1"), node("dc", "a", {1U << 31}, "a2"),
                     node("dc", "b", {1U << 30}, "b1"), node("dc", "b", {1U << 31}, "b2")});
  const std::vector<double> shares = ring->shares();
  EXPECT_NEAR(shares[0], 0.5, 1e-6);
  EXPECT_NEAR(shares[1], 0.5, 1e-6);
  EXPECT_NEAR(shares[2], 0.75, 1e-6);
  EXPECT_NEAR(shares[3], 0.25, 1e-6);
}

/// crc32 gives 15 bits, so nearly all tokens are beyond its reach.
TEST(Ring, CountsOnlyPlacesThatKeysCanHave) {
  const auto ring = make_ring({.hash = KeyHash::Crc32},
                              {node("dc", "r", {0}, "a"), node("dc", "r", {1U << 31}, "b")});
  EXPECT_NEAR(ring->shares()[1], 1.0, 1e-3);
  EXPECT_NEAR(ring->shares()[0], 0.0, 1e-3);
}

TEST(Ring, StartsEachOtherDatacenterWithAnotherRack) {
  const auto ring = make_ring(
      {}, {node("east", "a", {0}, "1"), node("east", "b", {0}, "2"), node("east", "c", {0}, "3"),
           node("west", "x", {0}, "4"), node("west", "y", {0}, "5")});
  EXPECT_EQ(ring->racks_from(0), (std::vector<std::uint32_t>{0, 1, 2, 3, 4}));
  EXPECT_EQ(ring->racks_from(1), (std::vector<std::uint32_t>{1, 2, 0, 4, 3}));
  EXPECT_EQ(ring->racks_from(2), (std::vector<std::uint32_t>{2, 0, 1, 3, 4}));
  EXPECT_EQ(ring->racks_from(4), (std::vector<std::uint32_t>{4, 3, 1, 2, 0}));
}

TEST(Ring, RefusesWhatIsNoRing) {
  EXPECT_FALSE(Ring::make({}, {}).has_value());
  EXPECT_FALSE(Ring::make({}, {node("dc", "r", {}, "a")}).has_value());
  const auto narrow =
      Ring::make({.hash = KeyHash::Murmur, .distribution = Distribution::RandomSlicing},
                 {node("dc", "r", {0}, "a")});
  ASSERT_FALSE(narrow.has_value());
  EXPECT_NE(narrow.error().text().find("64-bit"), std::string::npos);
}

}  // namespace
}  // namespace kvferry::ring::ring_test
