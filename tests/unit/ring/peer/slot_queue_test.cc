#include "ring/peer/slot_queue.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::ring::slot_queue_test {
namespace {

TEST(SlotQueue, FindsMembersByTheirNumbers) {
  SlotQueue<std::string> queue(7);
  EXPECT_TRUE(queue.empty());
  EXPECT_EQ(queue.next_number(), 7U);
  queue.emplace_back() = "a";
  EXPECT_EQ(queue.next_number(), 8U);
  queue.emplace_back() = "b";
  EXPECT_EQ(queue.find(6), nullptr);
  EXPECT_EQ(*queue.find(8), "b");
  EXPECT_EQ(queue.find(9), nullptr);
  queue.pop_front();
  EXPECT_EQ(queue.find(7), nullptr);
  EXPECT_EQ(queue.front(), "b");
  EXPECT_EQ(queue.front_number(), 8U);
}

TEST(SlotQueue, KeepsNumbersWhileItGrowsAndMoves) {
  SlotQueue<int> queue(1);
  std::uint64_t first = 1;
  for (int number = 1; number <= 1000; ++number) {
    EXPECT_EQ(queue.next_number(), static_cast<std::uint64_t>(number));
    queue.emplace_back() = number;
    if (number % 3 == 0) {
      queue.pop_front();
      ++first;
    }
    EXPECT_EQ(*queue.find(first), static_cast<int>(first));
  }
  EXPECT_EQ(queue.size(), 1001 - first);
  for (std::uint64_t number = first; number <= 1000; ++number) {
    EXPECT_EQ(*queue.find(number), static_cast<int>(number));
  }
}

}  // namespace
}  // namespace kvferry::ring::slot_queue_test
