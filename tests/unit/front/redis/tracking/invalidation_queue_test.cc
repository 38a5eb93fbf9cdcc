#include "front/redis/tracking/invalidation_queue.h"

#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::front::invalidation_queue_test {
namespace {

constexpr const char* kEverything = ">2\r\n$10\r\ninvalidate\r\n_\r\n";

base::SteadyTime at(int millis) {
  return base::SteadyTime(base::Millis(millis));
}

std::string take(InvalidationQueue& queue, std::optional<base::SteadyTime> oldest_request) {
  std::string text;
  for (const Invalidation& invalidation : queue.take_due(oldest_request)) {
    text += invalidation.encode(resp::Version::Three);
  }
  return text;
}

TEST(InvalidationQueue, HoldsAnInvalidationUntilEarlierRequestsAreAnswered) {
  InvalidationQueue queue;
  queue.add_key("a", at(5));
  queue.add_key("b", at(5));
  queue.add_everything(at(7));
  EXPECT_EQ(take(queue, at(5)), "");
  EXPECT_EQ(take(queue, at(6)), ">2\r\n$10\r\ninvalidate\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n");
  EXPECT_EQ(take(queue, std::nullopt), kEverything);
  EXPECT_TRUE(queue.is_empty());
}

TEST(InvalidationQueue, ReplacesTooMuchWithEverythingAndKeepsTheOldestTime) {
  InvalidationQueue queue;
  const std::string key(kInvalidationQueueBytesMax / 2, 'k');
  for (int millis = 1; millis <= 3; ++millis) {
    queue.add_key(key, at(millis));
  }
  EXPECT_EQ(take(queue, at(2)), kEverything);
  EXPECT_EQ(take(queue, at(3)), "");
  EXPECT_EQ(take(queue, at(4)), kEverything);
}

TEST(Invalidation, IsAChannelMessageInVersionTwo) {
  Invalidation invalidation;
  invalidation.add_everything();
  EXPECT_EQ(invalidation.encode(resp::Version::Two),
            "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n");
}

}  // namespace
}  // namespace kvferry::front::invalidation_queue_test
