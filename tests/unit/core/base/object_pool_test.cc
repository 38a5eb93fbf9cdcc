#include "core/base/object_pool.h"

#include <memory>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::base::object_pool_test {
namespace {

constexpr std::size_t kBurst = 1000;

/// Uses `count` objects at once.
void use(ObjectPool<int>& pool, std::size_t count) {
  std::vector<int*> taken(count);
  for (int*& object : taken) {
    object = &pool.take_or_make();
  }
  for (int* const object : taken) {
    pool.put_back(*object);
  }
}

void trim(int times) {
  for (int i = 0; i < times; ++i) {
    trim_object_pools();
  }
}

TEST(ObjectPool, ReusesTheLatestObject) {
  ObjectPool<int> pool;
  int& object = pool.take_or_make(7);
  pool.put_back(object);
  EXPECT_EQ(&pool.take_or_make(8), &object);
  EXPECT_EQ(*pool.remove(object), 7);
  EXPECT_EQ(pool.size(), 0U);
}

TEST(ObjectPool, ABurstIsReleasedAfterTwoQuietPeriods) {
  ObjectPool<int> pool;
  const int& busy = pool.take_or_make(7);
  use(pool, kBurst);
  trim(2);
  EXPECT_EQ(pool.free().size(), kBurst);
  trim(1);
  EXPECT_EQ(pool.free().size(), kFreeObjectsKept);
  EXPECT_EQ(pool.size(), kFreeObjectsKept + 1);
  EXPECT_EQ(busy, 7);
}

TEST(ObjectPool, KeepsWhatTheLoadStillNeeds) {
  ObjectPool<int> pool;
  use(pool, kBurst);
  for (int period = 0; period < 5; ++period) {
    use(pool, kBurst / 2);
    trim(2);
  }
  EXPECT_EQ(pool.size(), kBurst / 2 + kFreeObjectsKept);
}

TEST(ObjectPool, ATrimmedObjectMayOwnAnotherPool) {
  ObjectPool<ObjectPool<int>> outer;
  for (std::size_t i = 0; i < 2 * kFreeObjectsKept; ++i) {
    auto inner = std::make_unique<ObjectPool<int>>();
    use(*inner, 2 * kFreeObjectsKept);
    outer.add(std::move(inner));
  }
  trim(3);
  EXPECT_EQ(outer.size(), kFreeObjectsKept);
}

TEST(ObjectPool, OnlyItsOwnThreadTrimsIt) {
  ObjectPool<int> pool;
  std::thread([&pool] { use(pool, kBurst); }).join();
  trim(3);
  EXPECT_EQ(pool.size(), kBurst);
}

}  // namespace
}  // namespace kvferry::base::object_pool_test
