#include "store/durable/layout.h"

#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::durable::layout_test {
namespace {

std::string hex_of(std::string_view bytes) {
  std::string hex;
  for (const char byte : bytes) {
    hex += "0123456789abcdef"[static_cast<unsigned char>(byte) >> 4U];
    hex += "0123456789abcdef"[static_cast<unsigned char>(byte) & 15U];
  }
  return hex;
}

TEST(Layout, AnItemHasTheBytesOfVersion1) {
  const StoredItem stored{
      .item = {.value = "v", .cas = 2, .expiry_ms = 4, .client_flags = 5, .is_stale = true},
      .due_ms = 3};
  std::string bytes;
  encode_item(stored, bytes);
  EXPECT_EQ(hex_of(bytes), "0b0000000000000002000000050000000000000004000000000000000376");
  EXPECT_EQ(parse_item(bytes), stored);
  for (std::size_t size = 0; size + 1 < bytes.size(); ++size) {
    EXPECT_FALSE(parse_item(bytes.substr(0, size))) << size;
  }
  bytes[0] = '\x4b';
  EXPECT_FALSE(parse_item(bytes)) << "an unknown mark";
}

TEST(Layout, AnItemOfVersion3MayCarryTheVersionOfItsKey) {
  const StoredItem stored{.item = {.value = "v", .cas = 2}, .version = "ab", .version_epoch = 7};
  std::string bytes;
  encode_item(stored, bytes);
  EXPECT_EQ(hex_of(bytes), "2000000000000000020000000702616276");
  EXPECT_EQ(parse_item(bytes), stored);
  for (std::size_t size = 0; size + 1 < bytes.size(); ++size) {
    EXPECT_FALSE(parse_item(bytes.substr(0, size))) << size;
  }
  encode_version_key(7, {.position = 0x0102'0304'0506, .key = "k"}, bytes);
  EXPECT_EQ(hex_of(bytes), "72000000075601026b");
}

TEST(Layout, AStateIsLongerOnlyIfItNeedsVersion3) {
  const std::string plain = encode_state({});
  const State state{.has_versioned_items = true, .provisional_since = 5};
  EXPECT_EQ(hex_of(encode_state(state)), hex_of(plain) + "010000000000000005");
  EXPECT_EQ(parse_state(encode_state(state)), state);
  EXPECT_FALSE(parse_state(plain + std::string(9, '\0')));
}

TEST(Layout, KeysSortByEpochAndThenByPosition) {
  std::string low;
  std::string high;
  encode_key(Space::Expiries, 1, {.position = 255, .key = "z"}, low);
  encode_key(Space::Expiries, 1, {.position = 256, .key = "a"}, high);
  EXPECT_LT(low, high);
  encode_key(Space::Expiries, 256, {.position = 0, .key = "a"}, low);
  EXPECT_LT(high, low);
  const KeyParts parts = parse_key(Space::Expiries, high).value_or(KeyParts{});
  EXPECT_EQ(parts.position, 256U);
  EXPECT_EQ(parts.key, "a");
  EXPECT_FALSE(parse_key(Space::Items, high));
}

TEST(Layout, AStateHasOneLength) {
  const State state{.commit_number = 1,
                    .last_cas = 2,
                    .first = {.counts = {.items = 3}, .epoch = 6, .purged_epoch = 5},
                    .flush_at_ms = 4,
                    .has_records = true};
  const std::string bytes = encode_state(state);
  EXPECT_EQ(parse_state(bytes), state);
  EXPECT_FALSE(parse_state(bytes + "x"));
  EXPECT_FALSE(parse_state(bytes.substr(1)));
}

TEST(Layout, AStateKeepsTheOtherDatabases) {
  State state{.others = std::vector<DatabaseState>(base::kStoreDatabases - 1)};
  EXPECT_EQ(parse_state(encode_state(state)), state);
  state.edit_database(15) = {.counts = {1, 2, 3}, .epoch = 5, .purged_epoch = 4};
  const std::string bytes = encode_state(state);
  EXPECT_EQ(parse_state(bytes), state);
  EXPECT_FALSE(parse_state(bytes + '\0'));
  EXPECT_FALSE(parse_state(bytes.substr(0, bytes.size() - 1)));
}

TEST(Layout, EachDatabaseHasItsOwnRangeOfKeys) {
  std::set<char> letters = {'r', 's', 't', 'u'};
  std::string key;
  for (std::uint32_t database = 0; database < base::kStoreDatabases; ++database) {
    for (const Space space : {Space::Items, Space::Expiries}) {
      const std::string name = base::key_name(database, "");
      encode_key(space, 7, {.position = 9, .key = name}, key);
      EXPECT_TRUE(letters.insert(key.front()).second);
      EXPECT_EQ(parse_key(space, key).value_or(KeyParts{.key = "none"}).key, name);
    }
  }
}

TEST(Layout, TheMarkerOfALaterVersionMayHaveMoreLines) {
  EXPECT_EQ(parse_marker(encode_marker(kLayoutVersion)), kLayoutVersion);
  EXPECT_EQ(parse_marker(encode_marker(7) + "more\n"), 7U);
  EXPECT_FALSE(parse_marker("kvferry durable store, layout 1"));
  EXPECT_FALSE(parse_marker(""));
}

}  // namespace
}  // namespace kvferry::durable::layout_test
