#include "ring/engine/state/key_locks.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::key_locks_test {
namespace {

using Keys = std::vector<std::string>;

TEST(KeyLocks, GrantsEachKeyInTheOrderOfTheRequests) {
  KeyLocks locks;
  std::string order;
  locks.acquire(Keys{"a"}, [&] { order += '1'; });
  locks.acquire(Keys{"b", "a"}, [&] { order += '2'; });
  locks.acquire(Keys{"b"}, [&] { order += '3'; });
  locks.acquire(Keys{"c"}, [&] { order += '4'; });
  EXPECT_EQ(order, "14");
  locks.release(Keys{"a"});
  EXPECT_EQ(order, "142");
  locks.release(Keys{"b", "a"});
  EXPECT_EQ(order, "1423");
  locks.release(Keys{"b"});
  EXPECT_FALSE(locks.empty());
  locks.release(Keys{"c"});
  EXPECT_TRUE(locks.empty());
}

TEST(KeyLocks, ARequestDoesNotWaitForItself) {
  KeyLocks locks;
  bool has_run = false;
  locks.acquire(Keys{"a", "a"}, [&] { has_run = true; });
  EXPECT_TRUE(has_run);
  locks.release(Keys{"a", "a"});
  EXPECT_TRUE(locks.empty());
}

TEST(KeyLocks, AKeyIsNotFreeWhileARequestHoldsItOrWaitsWithIt) {
  KeyLocks locks;
  locks.acquire(Keys{"a"}, [] {});
  locks.acquire(Keys{"a", "b"}, [] {});
  EXPECT_FALSE(locks.is_free("a") || locks.is_free("b"));
  EXPECT_TRUE(locks.is_free("c"));
  locks.release(Keys{"a"});
  locks.release(Keys{"a", "b"});
  EXPECT_TRUE(locks.is_free("a") && locks.is_free("b"));
}

TEST(KeyLocks, ALongQueueDoesNotNestOnTheStack) {
  KeyLocks locks;
  const Keys keys{"a"};
  int depth = 0;
  int runs = 0;
  locks.acquire(keys, [] {});
  for (int i = 0; i < 100; ++i) {
    locks.acquire(keys, [&] {
      EXPECT_EQ(++depth, 1);
      ++runs;
      locks.release(keys);
      --depth;
    });
  }
  locks.release(keys);
  EXPECT_EQ(runs, 100);
  EXPECT_TRUE(locks.empty());
}

}  // namespace
}  // namespace kvferry::convergence::key_locks_test
