#include "core/request/client_queue.h"

#include <memory>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::request::client_queue_test {
namespace {

struct Item {
  int number = 0;
  std::size_t bytes = 10;
  std::size_t memory_bytes() const { return bytes; }
};
using Numbers = std::vector<int>;

class ClientQueueTest : public testing::Test {
 protected:
  ClientQueue<Item>::Place push(int number) {
    return queue_.push_back(std::make_unique<Item>(Item{.number = number}));
  }
  bool release_below(int limit) {
    return queue_.release([&](const Item& item) { return item.number < limit; },
                          [&](std::unique_ptr<Item> item) { sent_.push_back(item->number); });
  }

  base::MemoryBudget budget_{30};
  ClientQueue<Item> queue_{budget_};
  Numbers sent_;
};

TEST_F(ClientQueueTest, ReleasesNothingBehindARequestThatMustWait) {
  for (const int number : {1, 2, 9, 3}) {
    push(number);
  }
  EXPECT_TRUE(release_below(5));
  EXPECT_EQ(sent_, (Numbers{1, 2}));
  EXPECT_TRUE(release_below(10));
  EXPECT_EQ(sent_, (Numbers{1, 2, 9, 3}));
}

TEST_F(ClientQueueTest, KeepsTheOrderWhenAReplyMakesTheClientSendAgain) {
  push(1);
  push(2);
  queue_.release_all([&](std::unique_ptr<Item> item) {
    if (item->number == 1) {
      push(3);
      EXPECT_TRUE(queue_.is_releasing());
      EXPECT_FALSE(release_below(10));
    }
    sent_.push_back(item->number);
  });
  EXPECT_EQ(sent_, (Numbers{1, 2, 3}));
  EXPECT_FALSE(queue_.is_releasing());
}

TEST_F(ClientQueueTest, KeepsPlacesValidWhileOtherItemsComeAndGo) {
  push(1);
  const auto place = push(2);
  push(3);
  queue_.push_front(std::make_unique<Item>());
  release_below(1);
  EXPECT_EQ(queue_.take(place)->number, 2);
  release_below(10);
  EXPECT_EQ(sent_, (Numbers{0, 1, 3}));
}

TEST_F(ClientQueueTest, SharesItsBudgetAndReturnsWhatItHasCharged) {
  push(1);
  push(2);
  EXPECT_FALSE(budget_.is_exhausted());
  {
    ClientQueue<Item> other(budget_);
    other.push_back(std::make_unique<Item>());
    EXPECT_TRUE(budget_.is_exhausted());
  }
  EXPECT_EQ(budget_.used_bytes(), 20U);
  queue_.front().bytes = 1;
  release_below(10);
  EXPECT_EQ(budget_.used_bytes(), 0U);
}

}  // namespace
}  // namespace kvferry::request::client_queue_test
