#include "core/base/slots.h"

#include <memory>

#include <gtest/gtest.h>

namespace kvferry::base::slots_test {
namespace {

TEST(Slots, ReusesANumberOnlyAfterItsValueWasTaken) {
  Slots<std::unique_ptr<int>> slots;
  const std::uint32_t first = slots.put(std::make_unique<int>(1));
  const std::uint32_t second = slots.put(std::make_unique<int>(2));
  EXPECT_NE(first, second);
  EXPECT_EQ(*slots.take(first), 1);
  EXPECT_EQ(slots[first], nullptr);
  EXPECT_EQ(slots.size(), 1U);
  EXPECT_EQ(slots.put(std::make_unique<int>(3)), first);
  EXPECT_EQ(*slots[second], 2);
  EXPECT_EQ(slots.end(), 2U);
}

}  // namespace
}  // namespace kvferry::base::slots_test
