// Every owner of a key that was observed in a ring of Netflix Dynomite nodes.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ring/topology/ring.h"
#include "tests/unit/proxy/placement/placement_data.h"
#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::ring_vectors_test {
namespace {

class RingVectors : public ::testing::TestWithParam<std::string_view> {};

TEST_P(RingVectors, MeetEveryOwner) {
  const std::string name(GetParam());
  const Table table = read_ring_table("owners-" + name + ".csv");
  const std::vector<std::string> keys = read_ring_keys();
  // Rings with tokens at the very hashes of keys are recorded as exact_..., their owners as
  // exact-...
  const bool is_exact = name.starts_with("exact-");
  const std::vector<RingNode> nodes = read_rings().at(is_exact ? "exact_" + name.substr(6) : name);
  std::map<KeyHash, std::shared_ptr<const Ring>> rings;
  std::size_t checked = 0;
  for (std::size_t column = 1; column < table.head.size(); ++column) {
    const std::vector<std::string> head = split(table.head[column], '/');
    const KeyHash hash = hash_named(head[0]);
    std::shared_ptr<const Ring>& ring = rings[hash];
    if (ring == nullptr) {
      ring = make_ring({.hash = hash}, nodes);
    }
    const std::size_t rack = rack_named(*ring, head[1], head[2]);
    for (const auto& row : table.rows) {
      const std::string& key = keys[to_number(row[0])];
      EXPECT_EQ(ring->owners(ring->group_of(key))[rack], to_number(row[column]))
          << table.head[column] << ", key " << row[0];
      ++checked;
    }
  }
  EXPECT_GE(checked, 50U);
}

INSTANTIATE_TEST_SUITE_P(Rings, RingVectors,
                         ::testing::Values("one", "three", "six", "nine", "twelve", "uneven",
                                           "uneven2dc", "narrow", "oddtokens", "sixty", "exact-md5",
                                           "exact-crc16", "exact-crc32a", "exact-fnv1_64",
                                           "exact-fnv1_32", "exact-fnv1a_32", "exact-murmur",
                                           "exact-jenkins"),
                         [](const auto& tested) {
                           std::string name(tested.param);
                           std::replace(name.begin(), name.end(), '-', '_');
                           return name;
                         });

TEST(RingVectors, MeetEveryHashTag) {
  const Table table = read_ring_table("tags.csv");
  const std::vector<RingNode> nodes = read_rings().at("nine");
  std::map<std::pair<std::string, std::string>, std::shared_ptr<const Ring>> rings;
  std::size_t empty_tags = 0;
  for (const auto& row : table.rows) {
    std::shared_ptr<const Ring>& ring = rings[{row[0], row[1]}];
    if (ring == nullptr) {
      ring = make_ring({.hash = hash_named(row[1]), .hash_tag = row[0]}, nodes);
    }
    const std::string key = from_hex(row[table.column("key_hex")]);
    const std::string part = from_hex(row[table.column("routed_hex")]);
    if (part.empty()) {
      // Such a key is whoever's is asked there. Here it has owners, as everywhere.
      EXPECT_EQ(ring->hashed_part(key), key);
      ++empty_tags;
      continue;
    }
    EXPECT_EQ(ring->hashed_part(key), part) << row[0] << " " << key;
    for (std::size_t column = table.column("dc1/rack1"); column < row.size(); ++column) {
      const std::string rack = table.head[column].substr(4);
      EXPECT_EQ(ring->owners(ring->group_of(key))[rack_named(*ring, "dc1", rack)],
                to_number(row[column]))
          << row[0] << " " << row[1] << " " << key;
    }
  }
  EXPECT_GT(empty_tags, 0U);
  EXPECT_GT(table.rows.size(), 500U);
}

/// Which rack of another datacenter gets the one copy of a write. Only where the names of racks are
/// equally long: else it depends on the order of seeds there.
TEST(RingVectors, MeetEveryChoiceOfARemoteRack) {
  const std::map<std::string, std::vector<std::pair<std::string, std::vector<std::string>>>>
      topologies = {{"same", {{"A", {"r1", "r2", "r3"}}, {"B", {"r1", "r2", "r3"}}}},
                    {"fewer", {{"A", {"a", "b", "c"}}, {"B", {"x", "y"}}}},
                    {"three_dcs", {{"A", {"a"}}, {"B", {"x", "y", "z"}}, {"C", {"p", "q"}}}}};
  std::size_t checked = 0;
  for (const auto& row : read_ring_table("remote-rack.csv").rows) {
    const auto topology = topologies.find(row[0]);
    if (topology == topologies.end()) {
      continue;
    }
    std::vector<RingNode> nodes;
    for (const auto& [datacenter, racks] : topology->second) {
      for (const std::string& rack : racks) {
        nodes.push_back({.datacenter = datacenter,
                         .rack = rack,
                         .tokens = {Token{}},
                         .name = datacenter + rack});
      }
    }
    const auto ring = make_ring({}, nodes);
    const auto order =
        ring->racks_from(static_cast<std::uint32_t>(rack_named(*ring, row[2], row[3])));
    std::string chosen;
    std::uint32_t datacenter = ring->racks()[order[0]].datacenter;
    for (const std::uint32_t rack : order) {
      if (ring->racks()[rack].datacenter != datacenter) {
        datacenter = ring->racks()[rack].datacenter;
        chosen += (chosen.empty() ? "" : " ") + ring->datacenters()[datacenter].name + "/" +
                  ring->racks()[rack].name;
      }
    }
    EXPECT_EQ(chosen, row[4]) << row[0] << " " << row[2] << "/" << row[3];
    ++checked;
  }
  EXPECT_GE(checked, 30U);
}

}  // namespace
}  // namespace kvferry::ring::ring_vectors_test
