// Databases share a store's index and segments, but are counted and flushed separately.
#include <array>
#include <cstdint>
#include <map>
#include <random>
#include <string>

#include <gtest/gtest.h>

#include "store/cache/store.h"
#include "tests/unit/store/cache/store_probe.h"

namespace kvferry::store::store_databases_test {
namespace {

using Contents = std::map<std::string, std::string>;

struct Collector {
  Contents found;
  void on_item(const ItemView& item) { found.emplace(item.key, item.value); }
};

Contents contents_of(Store& store, std::uint32_t database) {
  Collector collector;
  WalkPlace place{.database = database};
  while (store.walk(place, kNow, ItemVisitor::to<&Collector::on_item>(&collector))) {
  }
  return collector.found;
}

/// It flushes often enough for the numbers of generations to run out twice.
TEST(StoreDatabases, FollowAModelThroughFlushesAndCompaction) {
  constexpr std::array<std::size_t, 5> kKeySizes = {0, 5, 238, 251, 4090};
  Store store({.limit_bytes = std::size_t{4} << 20, .is_evicting = false, .shard_count = 1});
  std::array<Contents, 3> model;
  std::mt19937 random(1);
  const auto write = [&](std::uint32_t database, const std::string& key, const std::string& value) {
    const std::string name = base::key_name(database, key);
    ASSERT_EQ(store.store(Key(name), {}, value, kNow).status, StoreStatus::Stored);
    model[database][name] = value;
  };
  for (int step = 0; step < 140'000; ++step) {
    write(2, "brief", "v");
    store.clear(2, kNow);
    model[2].clear();
    const auto database = static_cast<std::uint32_t>(random() % 2);
    const std::size_t size = kKeySizes[random() % kKeySizes.size()];
    write(database, std::string(size, static_cast<char>('a' + (random() % 20))),
          std::to_string(step));
    if (step % 9973 == 0) {
      store.clear(database, kNow);
      model[database].clear();
    }
    if (step % 1000 != 0) {
      continue;
    }
    store.maintain(kNow);
    for (std::uint32_t each = 0; each < model.size(); ++each) {
      ASSERT_EQ(contents_of(store, each), model[each]) << step;
      ASSERT_EQ(store.snapshot().databases[each].items, model[each].size()) << step;
    }
  }
}

}  // namespace
}  // namespace kvferry::store::store_databases_test
