// Watched keys, and shards that one thread keeps for itself.
#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "store/cache/key_watch.h"
#include "store/cache/store.h"

namespace kvferry::store::store_watch_test {
namespace {

constexpr base::Instant kNow{1000};
constexpr base::Instant kLater{2000};

class StoreWatchTest : public testing::Test {
 protected:
  void set(std::string_view key, std::string_view value, base::Instant exptime = base::kNever) {
    EXPECT_EQ(store_.store(Key(key), StoreOptions{.exptime = exptime}, value, kNow).status,
              StoreStatus::Stored);
  }
  /// Whether a watch that was begun before `change` tells of it.
  bool tells(const std::function<void()>& change, base::Instant now = kNow) {
    KeyWatch watch("k");
    KeyWatch other("other");
    store_.watch(watch, kNow);
    store_.watch(other, kNow);
    EXPECT_FALSE(store_.has_changed(watch, kNow));
    change();
    const bool has_changed = store_.has_changed(watch, now);
    EXPECT_FALSE(store_.has_changed(other, kNow)) << "nothing has become of the other key";
    store_.unwatch(watch);
    store_.unwatch(other);
    return has_changed;
  }

  Store store_{StoreConfig{.limit_bytes = std::size_t{16} << 20, .shard_count = 4}};
};

TEST_F(StoreWatchTest, TellsOfEveryChange) {
  const Key key("k");
  EXPECT_TRUE(tells([&] { set("k", "1"); })) << "made";
  EXPECT_TRUE(tells([&] { set("k", "2"); })) << "written over in its place";
  EXPECT_TRUE(tells([&] { set("k", std::string(500, 'x')); })) << "written elsewhere";
  EXPECT_TRUE(tells([&] { set("k", std::string(100'000, 'x')); })) << "large";
  EXPECT_TRUE(tells([&] { store_.remove(key, {}, kNow); }));
  set("k", "1");
  EXPECT_TRUE(tells([&] { store_.add_delta(key, {}, kNow); }));
  EXPECT_TRUE(tells([&] { store_.touch(key, kLater, kNow); }));
  EXPECT_TRUE(tells([&] { store_.touch(key, kLater, kNow); })) << "the same exptime again";
  EXPECT_TRUE(tells([&] { store_.remove(key, DeleteOptions{.is_invalidation = true}, kNow); }))
      << "marked as stale";
  EXPECT_TRUE(tells([&] { store_.flush(base::kNever, kNow); }));
  set("k", "1", kLater);
  EXPECT_TRUE(tells([] {}, kLater)) << "its time has come";
}

TEST_F(StoreWatchTest, AnItemThatIsPutBackHasChanged) {
  EXPECT_TRUE(tells([&] {
    set("k", "1");
    store_.remove(Key("k"), {}, kNow);
  })) << "there is none, as before";
  set("k", "1");
  EXPECT_TRUE(tells([&] {
    set("k", "2");
    set("k", "1");
  }));
}

TEST_F(StoreWatchTest, ReadingChangesNothing) {
  set("k", "1");
  const Key key("k");
  EXPECT_FALSE(tells([&] { store_.read(key, {}, kNow, {}); }));
  EXPECT_FALSE(tells([&] { set("another", "1"); }));
  EXPECT_FALSE(tells([&] {
    const StoreOptions add{.mode = StoreMode::Add};
    EXPECT_EQ(store_.store(key, add, "2", kNow).status, StoreStatus::NotStored);
  })) << "a refused write";
  store_.remove(key, {}, kNow);
  EXPECT_FALSE(tells([&] { store_.flush(base::kNever, kNow); })) << "there was nothing to flush";
  EXPECT_FALSE(tells([&] { store_.remove(key, {}, kNow); }));
}

TEST_F(StoreWatchTest, TellsOfEvictionAndNotOfMoves) {
  set("k", "1");
  KeyWatch watch("k");
  store_.watch(watch, kNow);
  bool is_there = true;
  for (int i = 0; i < 200'000 && is_there; ++i) {
    set("filler" + std::to_string(i), std::string(400, 'x'));
    is_there =
        store_.read(Key("k"), ReadOptions{.is_use = false}, kNow, {}).status == ReadStatus::Hit;
    ASSERT_EQ(store_.has_changed(watch, kNow), !is_there);
  }
  EXPECT_FALSE(is_there) << "nothing was evicted";
  store_.unwatch(watch);
}

/// Two counters that only holders change are equal whenever somebody who holds both looks, and each
/// change was seen by all later ones.
TEST_F(StoreWatchTest, HoldersAreAlone) {
  constexpr int kThreads = 4;
  constexpr int kRounds = 3000;
  const std::vector<std::string> keys = {"one", "two", "three", "four"};
  for (const std::string& key : keys) {
    set(key, "0");
  }
  std::atomic<int> wrong{0};
  const auto work = [&](int number) {
    for (int round = 0; round < kRounds; ++round) {
      const std::string& first = keys[static_cast<std::size_t>(number + round) % keys.size()];
      const std::string& second = keys[static_cast<std::size_t>(round * 3 + 1) % keys.size()];
      ShardSet shards;
      shards.add(Key(first));
      shards.add(Key(second));
      const StoreHold hold(store_, shards);
      const ArithResult before = store_.add_delta(Key(first), {.delta = 1}, kNow);
      store_.add_delta(Key(second), {.delta = 1}, kNow);
      const ArithResult after =
          store_.add_delta(Key(first), {.is_decrement = true, .delta = 1}, kNow);
      const std::uint64_t expected = first == second ? before.number : before.number - 1;
      wrong += after.number == expected ? 0 : 1;
      store_.add_delta(Key(first), {.delta = 1}, kNow);
    }
  };
  std::vector<std::thread> threads;
  for (int number = 0; number < kThreads; ++number) {
    threads.emplace_back(work, number);
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  EXPECT_EQ(wrong, 0);
  std::uint64_t sum = 0;
  for (const std::string& key : keys) {
    sum += store_.add_delta(Key(key), {.delta = 0}, kNow).number;
  }
  EXPECT_EQ(sum, std::uint64_t{kThreads} * kRounds * 2);
}

TEST_F(StoreWatchTest, OthersWaitForAHolder) {
  set("k", "1");
  ShardSet all;
  all.add_all();
  std::atomic<bool> is_done{false};
  std::thread other;
  {
    const StoreHold hold(store_, all);
    other = std::thread([&] {
      store_.add_delta(Key("k"), {}, kNow);
      is_done = true;
    });
    for (int i = 0; i < 1000; ++i) {
      EXPECT_EQ(store_.add_delta(Key("k"), {.delta = 0}, kNow).number, 1U);
      std::this_thread::yield();
    }
    EXPECT_FALSE(is_done);
  }
  other.join();
  EXPECT_EQ(store_.add_delta(Key("k"), {.delta = 0}, kNow).number, 2U);
}

}  // namespace
}  // namespace kvferry::store::store_watch_test
