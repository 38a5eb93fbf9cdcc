// Earlier traffic must not decide how much a cache holds, or which items.
#include <cmath>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <tuple>
#include <unordered_set>

#include <gtest/gtest.h>

#include "store/cache/store.h"
#include "tests/unit/store/cache/flash_rig.h"
#include "tests/unit/store/cache/store_probe.h"

namespace kvferry::store::store_drift_test {
namespace {

constexpr std::size_t kMemoryBytes = 4 * kMiB;

/// An application in front of a cache, whose clock and background work follow the written bytes.
class Application {
 public:
  explicit Application(bool has_flash = false)
      : log_(has_flash ? flash::open_log(eager_log(folder_, 32)) : nullptr),
        store_({.limit_bytes = kMemoryBytes, .flash = log_.get()}) {}

  /// Returns whether the key was there, and stores it if not.
  bool use(const std::string& key, std::size_t bytes, std::uint32_t lifetime = 0) {
    if (holds(key, true)) {
      return true;
    }
    set(store_, key, std::string(bytes, key.back()), later(seconds_),
        lifetime == 0 ? base::kNever : later(seconds_ + lifetime));
    written_bytes_ += bytes + 30;
    if (written_bytes_ > kMemoryBytes / 32) {
      written_bytes_ = 0;
      store_.maintain(later(++seconds_));
      if (log_ != nullptr) {
        settle(*log_);
      }
    }
    return false;
  }
  bool holds(const std::string& key, bool is_use = false) {
    const ReadResult result = store_.read(Key(key), {.is_use = is_use}, later(seconds_), {});
    return result.status == ReadStatus::Hit || result.is_on_flash;
  }
  Store& store() { return store_; }

 private:
  test::TempFolder folder_;
  std::unique_ptr<flash::Log> log_;
  Store store_;
  std::uint32_t seconds_ = 0;
  std::size_t written_bytes_ = 0;
};

std::size_t items_of(std::size_t bytes) {
  return kMemoryBytes / (bytes + 30);
}

void drift(Application& application, std::minstd_rand& random) {
  constexpr std::size_t kSizes[] = {1, 30, 100, 1000, 5000, 9000, 40'000};
  for (std::size_t phase = 0; phase < 5; ++phase) {
    const std::size_t bytes = kSizes[random() % std::size(kSizes)];
    const std::size_t lifetime_max = random() % 2 == 0 ? 1 : 100;
    const std::size_t hot_keys = 1 + items_of(bytes) / (1 + random() % 10);
    const std::size_t hot_percent = random() % 70;
    const std::string prefix = numbered("p", phase) + ":";
    for (std::size_t i = 0; i < 2 * items_of(bytes); ++i) {
      const std::size_t key = random() % 100 < hot_percent ? random() % hot_keys : hot_keys + i;
      application.use(numbered(prefix.c_str(), key), bytes + key % (bytes / 4 + 1),
                      static_cast<std::uint32_t>(random() % lifetime_max));
    }
  }
}

/// Uses more keys than fit, and returns how many of them the cache holds in the end.
double capacity(Application& application, std::size_t bytes) {
  std::minstd_rand random(1);
  const std::size_t keys = 3 * items_of(bytes);
  for (std::size_t i = 0; i < 4 * keys; ++i) {
    application.use(numbered("last", random() % keys), bytes);
  }
  double held = 0;
  for (std::size_t key = 0; key < keys; ++key) {
    held += application.holds(numbered("last", key)) ? 1 : 0;
  }
  return held;
}

using StoreDrift = testing::TestWithParam<std::tuple<bool, unsigned>>;

TEST_P(StoreDrift, TheCacheHoldsAboutAsMuchAsANewOne) {
  const auto [has_flash, seed] = GetParam();
  constexpr std::size_t kSizes[] = {200, 1000, 12'000};
  const std::size_t bytes = kSizes[seed % std::size(kSizes)];
  Application used(has_flash);
  Application fresh(has_flash);
  std::minstd_rand random(seed);
  drift(used, random);
  EXPECT_GT(capacity(used, bytes), 0.9 * capacity(fresh, bytes));
}

INSTANTIATE_TEST_SUITE_P(FlashAndSeed, StoreDrift,
                         testing::Combine(testing::Bool(), testing::Range(1U, 7U)));

TEST(StoreDriftCase, TheIndexTakesOnlyWhatThePresentItemsNeed) {
  Application application;
  for (const std::size_t bytes : {1000U, 100U, 1U, 1000U}) {
    capacity(application, bytes);
    const StoreStats stats = application.store().snapshot();
    EXPECT_LT(stats.index_bytes, 3 * kFrameBytes + 16 * stats.curr_items) << bytes;
    application.store().clear(std::nullopt, kNow);
  }
}

TEST(StoreDriftCase, AFewLargeValuesDoNotKeepAFrameEach) {
  Application application;
  constexpr std::size_t kLarge = 400;
  for (std::size_t i = 0; i < kLarge; ++i) {
    application.use(numbered("large", i), 9000);
  }
  Seen pinned;
  application.store().read(Key("large8"), {}, kNow, ItemVisitor::to<&Seen::on_item>(&pinned));
  for (std::size_t i = 0; i < 3 * items_of(200); ++i) {
    application.use(numbered("small", i), 200);
    application.use(numbered("large", i * kPiecesPerFrame % kLarge), 9000);
  }
  EXPECT_GT(application.store().snapshot().bytes, kMemoryBytes * 8 / 10);
  pinned.finish();
  EXPECT_EQ(pinned.value, std::string(9000, '8'));
  for (std::size_t i = 0; i < kLarge; i += kPiecesPerFrame) {
    Seen seen;
    read(application.store(), numbered("large", i), seen);
    EXPECT_EQ(seen.value, std::string(9000, numbered("", i).back()));
  }
}

TEST(StoreDriftCase, EvictionFollowsTheTrafficFromPopularKeysToRecentOnesAndBack) {
  Application application;
  std::minstd_rand random(1);
  const std::size_t room = items_of(1000);
  // Each step writes a new key and reads another. Only the reads of the second half count.
  const auto hit_ratio = [&](const char* prefix,
                             const std::function<std::string(std::size_t)>& key) {
    double hits = 0;
    for (std::size_t i = room; i < 21 * room; ++i) {
      application.use(numbered(prefix, i), 1000);
      hits += application.use(key(i), 1000) && i >= 11 * room ? 1 : 0;
    }
    return hits / static_cast<double>(10 * room);
  };
  const auto popular = [&](std::size_t) { return numbered("hot", random() % (room * 3 / 4)); };
  const auto recent = [&](std::size_t i) { return numbered("b", i - random() % (room * 2 / 3)); };
  EXPECT_GT(hit_ratio("a", popular), 0.9);
  EXPECT_GT(hit_ratio("b", recent), 0.9);
  EXPECT_GT(hit_ratio("c", popular), 0.9);
}

struct KeySet {
  std::unordered_set<std::string> keys;
  void on_item(const ItemView& item) { keys.emplace(item.key); }
};

TEST(StoreDriftCase, AScanMissesNoKeyWhileTheIndexShrinksAndGrows) {
  Store store({.limit_bytes = kMemoryBytes});
  constexpr std::size_t kStaying = 9000;
  for (std::size_t i = 0; i < kStaying; ++i) {
    set(store, numbered("stays", i), "");
  }
  KeySet seen;
  WalkPlace place;
  for (std::size_t step = 0; store.walk(place, kNow, ItemVisitor::to<&KeySet::on_item>(&seen));
       ++step) {
    for (std::size_t i = 0; step % 800 == 0 && i < 60'000; ++i) {
      set(store, numbered("k", i), "", kNow, later(1));
    }
    if (step % 800 == 799) {
      EXPECT_LT(store.snapshot().index_buckets, 3000U);
    }
    store.maintain(step % 800 < 400 ? kNow : later(2));
  }
  for (std::size_t i = 0; i < kStaying; ++i) {
    ASSERT_TRUE(seen.keys.contains(numbered("stays", i))) << i;
    ASSERT_TRUE(has(store, numbered("stays", i))) << i;
  }
}

}  // namespace
}  // namespace kvferry::store::store_drift_test
