// The small types of base that need a line or two each: Delegate, Counter, checks.
#include <gtest/gtest.h>

#include "core/base/check.h"
#include "core/base/counter.h"
#include "core/base/delegate.h"

namespace kvferry::base::vocabulary_test {
namespace {

static_assert(sizeof(Delegate<void()>) == 2 * sizeof(void*));

struct Adder {
  int total = 0;
  int add(int amount) {
    total += amount;
    return total;
  }
};

TEST(Delegate, CallsTheBoundMemberOfTheBoundObject) {
  Adder first;
  Adder second;
  const auto to_first = Delegate<int(int)>::to<&Adder::add>(&first);
  const auto to_second = Delegate<int(int)>::to<&Adder::add>(&second);
  EXPECT_EQ(to_first(2), 2);
  EXPECT_EQ(to_first(3), 5);
  EXPECT_EQ(to_second(7), 7);
}

TEST(Delegate, IsFalseUntilItIsBound) {
  Adder adder;
  Delegate<int(int)> delegate;
  EXPECT_FALSE(static_cast<bool>(delegate));
  delegate = Delegate<int(int)>::to<&Adder::add>(&adder);
  EXPECT_TRUE(static_cast<bool>(delegate));
}

TEST(Counter, AddsSubtractsAndSets) {
  Counter counter;
  counter.add(5);
  counter.sub(2);
  EXPECT_EQ(counter.get(), 3U);
  counter.set(9);
  EXPECT_EQ(counter.get(), 9U);
}

TEST(CheckDeathTest, NamesTheConditionAndThePlace) {
  const int answer = 41;
  KVF_CHECK(answer == 41);
  EXPECT_DEATH(KVF_CHECK(answer == 42), "bug: answer == 42 does not hold at .*vocabulary_test.cc:");
}

}  // namespace
}  // namespace kvferry::base::vocabulary_test
