#include "proxy/pool/redis/tracking/watched_keys.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvferry::pool::watched_keys_test {
namespace {

using Id = WatchedKeys::Id;

struct Table {
  bool is_present(Id id) const { return id >= first_present; }

  Id first_present = 0;
  WatchedKeys keys{base::Delegate<bool(Id)>::to<&Table::is_present>(this)};
};

TEST(WatchedKeys, ReturnsEachListenerOfAKeyOnce) {
  Table table;
  for (const Id id : {Id{2}, Id{1}, Id{2}, Id{3}}) {
    table.keys.add("k", id);
  }
  EXPECT_TRUE(table.keys.remove("k", 3));
  EXPECT_FALSE(table.keys.remove("k", 3));
  EXPECT_EQ(table.keys.take("k"), (std::vector<Id>{1, 2}));
  EXPECT_TRUE(table.keys.take("k").empty());
  EXPECT_EQ(table.keys.bytes(), 0U);
}

TEST(WatchedKeys, GivesUpItsKeysInTheOrderOfTheirArrival) {
  Table table;
  table.keys.add("a", 1);
  table.keys.add("b", 1);
  table.keys.add("a", 2);
  EXPECT_EQ(table.keys.take_oldest().key, "a");
  EXPECT_TRUE(table.keys.remove("b", 1));
  EXPECT_EQ(table.keys.size(), 0U);
}

TEST(WatchedKeys, ListenersThatHaveLeftDoNotAccumulate) {
  Table table;
  for (Id id = 1; id <= 1000; ++id) {
    table.first_present = id;
    table.keys.add("k", id);
  }
  EXPECT_EQ(table.keys.bytes(), 1 + sizeof(Id));
}

}  // namespace
}  // namespace kvferry::pool::watched_keys_test
