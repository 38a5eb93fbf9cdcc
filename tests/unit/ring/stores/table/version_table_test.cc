#include "ring/stores/table/version_table.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::version_table_test {
namespace {

TEST(VersionTable, KeepsTheOtherEntriesOfASegmentWhenOneIsErased) {
  std::vector<std::string> keys = {""};
  const std::uint32_t segment = segment_of(keys[0]);
  for (int i = 0; keys.size() < 4; ++i) {
    const std::string key = std::string(keys.size() == 1 ? 5000 : 0, 'k') + std::to_string(i);
    if (segment_of(key) == segment) {
      keys.push_back(key);
    }
  }
  VersionTable table;
  std::vector<Record> expected;
  for (const std::string& key : keys) {
    expected.push_back({key, {.stamp = {.time = expected.size() + 1}}});
    table.put(key, {});
    table.put(key, {.version = expected.back().version, .cas = key.size()});
  }
  for (const int index : {1, 0, 1, 0}) {
    EXPECT_EQ(table.list(segment), expected);
    const std::string key = (expected.begin() + index)->key;
    EXPECT_EQ(table.find(key).value_or(TableEntry{}).cas, key.size());
    table.erase(key);
    EXPECT_FALSE(table.find(key).has_value());
    expected.erase(expected.begin() + index);
  }
  EXPECT_EQ(table.bytes(), 0U);
}

}  // namespace
}  // namespace kvferry::convergence::version_table_test
