// Two properties of the cache under seeded random loads: a key in constant use stays, and a cache
// that is mostly empty neither evicts nor refuses.
#include <list>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/store/cache/store_probe.h"

namespace kvferry::store::store_crowd_test {
namespace {

constexpr std::size_t kMebibyte = std::size_t{1} << 20;
constexpr std::size_t kPageBytes = 900'000;
constexpr std::size_t kPartBytes = 65'536;

bool put_item(Store& store, const std::string& key, std::string_view value,
              base::Instant exptime = base::kNever) {
  StoreOptions options;
  options.exptime = exptime;
  return store.store(Key(key), options, value, kNow).status == StoreStatus::Stored;
}

bool has_item(Store& store, const std::string& key) {
  Seen seen;
  read(store, key, seen);
  return !seen.value.empty();
}

TEST(StoreCrowd, AKeyInConstantUseStays) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    std::mt19937_64 random(seed);
    Store store({.limit_bytes = 4 * kMebibyte});
    const std::string value(20 + random() % 100, 'v');
    const std::size_t reads = 1 + seed % 2;
    std::vector<std::string> hot;
    for (std::size_t item = 0; item < 150'000; ++item) {
      const std::string key = "item:" + std::to_string(item);
      ASSERT_TRUE(put_item(store, key, value));
      for (std::size_t i = 0; i < reads; ++i) {
        has_item(store, key);
      }
      if (hot.size() < 200 && random() % 100 == 0) {
        ASSERT_TRUE(put_item(store, hot.emplace_back("hot:" + std::to_string(item)), value));
      }
      for (std::size_t i = 0; item % 200 == 0 && i < hot.size(); ++i) {
        ASSERT_TRUE(has_item(store, hot[i])) << "seed " << seed << ", item " << item;
      }
    }
    EXPECT_GT(store.snapshot().evictions, 50'000U);
  }
}

/// Clients upload and download a few pages at random speeds, which all lie in one shard.
class Crowd {
 public:
  Crowd(Store& store, std::uint64_t seed) : store_(store), random_(seed) {}

  void step() {
    const std::string key = "page" + std::to_string(random_() % 2);
    if (uploads_.size() < 40 && random_() % 2 == 0) {
      ASSERT_EQ(store_.begin_value(Key(key), kPageBytes, uploads_.emplace_back()),
                StoreStatus::Stored);
    } else if (random_() % 8 == 0) {
      store_.read(Key(key), {}, kNow, ItemVisitor::to<&Seen::on_item>(&readers_.emplace_back()));
      readers_.resize(std::min<std::size_t>(readers_.size(), 40));
      readers_.reverse();
    } else if (!uploads_.empty()) {
      upload(key, std::next(uploads_.begin(), static_cast<int>(random_() % uploads_.size())));
    }
    store_.maintain(kNow);
  }

 private:
  void upload(const std::string& key, std::list<PendingValue>::iterator value) {
    ASSERT_TRUE(value->append(std::string_view(part_).substr(0, value->missing_bytes()), kNow));
    if (value->missing_bytes() == 0) {
      ASSERT_EQ(store_.store(Key(key), {}, *value, kNow).status, StoreStatus::Stored);
      uploads_.erase(value);
    }
  }

  Store& store_;
  std::mt19937_64 random_;
  std::string part_ = std::string(kPartBytes, 'p');
  std::list<PendingValue> uploads_;
  std::list<Seen> readers_;
};

TEST(StoreCrowd, NothingIsEvictedOrRefusedWhileTheCacheIsMostlyEmpty) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    base::MemoryBudget budget(1024 * kMebibyte);
    Store store({.limit_bytes = 8 * kMebibyte, .is_evicting = seed % 2 == 0, .budget = &budget});
    for (int item = 0; item < 1000; ++item) {
      put_item(store, "session:" + std::to_string(item), "user");
    }
    {
      Crowd crowd(store, seed);
      for (int step = 0; step < 3000 && !HasFailure(); ++step) {
        crowd.step();
      }
      EXPECT_GT(budget.used_bytes(), 16 * kMebibyte);
    }
    for (int step = 0; step < 100; ++step) {
      store.maintain(kNow);
    }
    EXPECT_EQ(store.snapshot().evictions, 0U);
    EXPECT_EQ(budget.used_bytes(), 0U);
    EXPECT_LE(store.snapshot().allocated_bytes, 8 * kMebibyte);
  }
}

TEST(StoreCrowd, UploadsEndAtTheMemoryLimitAndAStoreWithoutEvictionKeepsItsOwn) {
  base::MemoryBudget budget(32 * kMebibyte);
  Store store({.limit_bytes = 8 * kMebibyte, .is_evicting = false, .budget = &budget});
  const std::string page(kPageBytes, 'p');
  std::list<PendingValue> uploads;
  do {
    ASSERT_EQ(store.begin_value(Key("page"), kPageBytes, uploads.emplace_back()),
              StoreStatus::Stored);
  } while (uploads.back().append(page, kNow));
  uploads.pop_back();
  EXPECT_GT(uploads.size(), 25U);
  EXPECT_LT(budget.used_bytes(), 25 * kMebibyte);
  EXPECT_TRUE(put_item(store, "small", "value"));
  int number = 0;
  for (PendingValue& upload : uploads) {
    const std::string key = std::to_string(++number);
    store.store(Key(key), {}, upload, kNow);
  }
  EXPECT_GT(store.snapshot().bytes, 4 * kMebibyte);
  EXPECT_LE(store.snapshot().bytes, 8 * kMebibyte);
}

TEST(StoreCrowd, EvictionsOfExpiringItemsAreCounted) {
  Store store({.limit_bytes = kMebibyte});
  for (int item = 0; item < 4000; ++item) {
    put_item(store, std::to_string(item), std::string(1000, 'v'),
             item < 1000 ? later(60) : base::kNever);
  }
  EXPECT_GT(store.snapshot().evictions, 2000U);
  EXPECT_EQ(store.snapshot().evicted_expiring, 1000U);
}

}  // namespace
}  // namespace kvferry::store::store_crowd_test
