#include "ring/topology/key_hash.h"

#include <gtest/gtest.h>

#include "tests/unit/proxy/placement/placement_data.h"
#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::key_hash_test {
namespace {

TEST(KeyHash, MeetsEveryTokenOfDynomite) {
  const std::vector<std::string> keys = read_ring_keys();
  const Table table = read_ring_table("tokens.csv");
  ASSERT_GT(keys.size(), 200U);
  ASSERT_EQ(table.rows.size(), keys.size());
  for (const auto& [name, hash] : recorded_hashes()) {
    const std::size_t column = table.column(name);
    for (const auto& row : table.rows) {
      EXPECT_EQ(hash_for_tokens(hash, keys[to_number(row[0])]), to_number(row[column]))
          << name << ", key " << row[0];
    }
  }
}

/// Pools have the same functions under the same names, and read bytes above 0x7f as twemproxy does.
TEST(KeyHash, LeavesTheHashesOfPoolsAsTheyAre) {
  const std::vector<std::string> keys = placement::read_keys();
  std::size_t different = 0;
  for (const std::string_view name : {"fnv1_64", "fnv1a_64", "fnv1_32", "fnv1a_32", "hsieh"}) {
    const Table table = placement::read_table("place-" + std::string(name) + ".csv");
    for (const auto& row : table.rows) {
      const std::string& key = keys[to_number(row[0])];
      EXPECT_EQ(placement::hash_key(placement::hash_named(name), key), to_number(row[1]))
          << name << row[0];
      different +=
          static_cast<std::size_t>(hash_for_tokens(hash_named(name), key) != to_number(row[1]));
    }
  }
  EXPECT_GT(different, 0U);
}

/// Known answers of the rewrite, and of MurmurHash3's own definition for the second word.
TEST(KeyHash, MeetsTheWideHashesOfTheRewrite) {
  struct Known {
    std::string_view key;
    std::uint32_t first_word;
    std::uint64_t wide;
  };
  const Known known[] = {
      {"a", 0x07dde0a4U, 0xac55917ac244d5deU},
      {"city:rome", 0x97524f2aU, 0x61d014d8020ca5d6U},
      {"user:1000", 0x9a7bf731U, 0x19b831c063c397a6U},
      {"foo", 0x83abc7efU, 0x2a54594d3dcee26aU},
      {"hello world", 0xe004cda1U, 0x8bf18c93d27bb3dbU},
      {"\xc3\xa9t\xc3\xa9", 0xc9571527U, 0xb32fbced1cf81089U},
      {"0123456789abcdef0123456789abcdef", 0x6085d6e4U, 0x988667946fee49bfU},
  };
  for (const Known& row : known) {
    EXPECT_EQ(hash_for_tokens(KeyHash::Murmur3, row.key), row.first_word) << row.key;
    EXPECT_EQ(hash_for_slices(KeyHash::Murmur3, row.key) & 0xffffffffU, row.first_word) << row.key;
    EXPECT_EQ(hash_for_slices(KeyHash::Murmur3X64, row.key), row.wide) << row.key;
  }
  EXPECT_EQ(hash_for_slices(KeyHash::Murmur3, "a"), 0x2b3589aa07dde0a4U);
  EXPECT_EQ(hash_for_slices(KeyHash::Murmur3, "city:rome"), 0x93ed2ee397524f2aU);
}

}  // namespace
}  // namespace kvferry::ring::key_hash_test
