// Reads the vectors of tests/data/ring.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/topology/key_hash.h"
#include "ring/topology/ring.h"
#include "ring/topology/token.h"
#include "tests/unit/proxy/placement/placement_data.h"
#include "tests/unit/ring/topology/dynomite_token.h"

namespace kvferry::ring {

using placement::from_hex;
using placement::split;
using placement::Table;
using placement::to_number;

inline const std::vector<std::pair<std::string_view, KeyHash>>& recorded_hashes() {
  static const std::vector<std::pair<std::string_view, KeyHash>> kHashes = {
      {"one_at_a_time", KeyHash::OneAtATime},
      {"md5", KeyHash::Md5},
      {"crc16", KeyHash::Crc16},
      {"crc32", KeyHash::Crc32},
      {"crc32a", KeyHash::Crc32a},
      {"fnv1_64", KeyHash::Fnv1_64},
      {"fnv1a_64", KeyHash::Fnv1a_64},
      {"fnv1_32", KeyHash::Fnv1_32},
      {"fnv1a_32", KeyHash::Fnv1a_32},
      {"hsieh", KeyHash::Hsieh},
      {"murmur", KeyHash::Murmur},
      {"jenkins", KeyHash::Jenkins}};
  return kHashes;
}

inline KeyHash hash_named(std::string_view name) {
  for (const auto& [word, hash] : recorded_hashes()) {
    if (word == name) {
      return hash;
    }
  }
  ADD_FAILURE() << "no hash " << name;
  return KeyHash::Murmur;
}

inline Table read_ring_table(const std::string& name) {
  return placement::read_table(name, "/data/ring/");
}

/// Keys by key_id.
inline std::vector<std::string> read_ring_keys() {
  const Table table = read_ring_table("keys.csv");
  std::vector<std::string> keys;
  for (const auto& row : table.rows) {
    keys.push_back(from_hex(row[table.column("key_hex")]));
  }
  return keys;
}

/// The nodes of every recorded ring, by its name; tokens as Dynomite reads them.
inline std::map<std::string, std::vector<RingNode>> read_rings() {
  std::map<std::string, std::vector<RingNode>> rings;
  for (const auto& row : read_ring_table("rings.csv").rows) {
    std::vector<RingNode>& nodes = rings[row[0]];
    EXPECT_EQ(to_number(row[1]), nodes.size());
    nodes.push_back({.datacenter = row[2],
                     .rack = row[3],
                     .tokens = {read_token_as_dynomite(row[4])},
                     .name = row[1]});
  }
  return rings;
}

inline std::shared_ptr<const Ring> make_ring(RingOptions options, std::vector<RingNode> nodes) {
  auto made = Ring::make(std::move(options), std::move(nodes));
  EXPECT_TRUE(made.has_value()) << (made ? "" : made.error().text());
  return made ? *made : nullptr;
}

/// The place of the rack among ring.racks().
inline std::size_t rack_named(const Ring& ring, std::string_view datacenter,
                              std::string_view rack) {
  for (std::size_t at = 0; at < ring.racks().size(); ++at) {
    const Ring::Rack& candidate = ring.racks()[at];
    if (candidate.name == rack && ring.datacenters()[candidate.datacenter].name == datacenter) {
      return at;
    }
  }
  ADD_FAILURE() << "no rack " << datacenter << "/" << rack;
  return 0;
}

}  // namespace kvferry::ring
