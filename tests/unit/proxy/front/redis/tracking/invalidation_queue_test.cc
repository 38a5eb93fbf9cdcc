#include "proxy/front/redis/tracking/invalidation_queue.h"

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

std::string take(InvalidationQueue& queue, std::optional<base::SteadyTime> oldest_request,
                 const TrackingMode& mode = {}) {
  Invalidation due = queue.take_due(oldest_request);
  due.divide(mode);
  return due.encode(resp::Version::Three);
}

std::string message(const std::vector<std::string>& keys) {
  std::string text = ">2\r\n$10\r\ninvalidate\r\n*" + std::to_string(keys.size()) + "\r\n";
  for (const std::string& key : keys) {
    text += "$" + std::to_string(key.size()) + "\r\n" + key + "\r\n";
  }
  return text;
}

TEST(InvalidationQueue, HoldsAnInvalidationUntilEarlierRequestsAreAnswered) {
  InvalidationQueue queue;
  queue.add_key("a", at(5));
  queue.add_key("b", at(5));
  queue.add_everything(at(7));
  EXPECT_EQ(take(queue, at(5)), "");
  EXPECT_EQ(take(queue, at(6)), message({"a"}) + message({"b"}));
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

TEST(InvalidationQueue, BroadcastsEachKeyOnceInOneMessageForEachPrefix) {
  const auto broadcast = [](const std::vector<std::string>& prefixes) {
    InvalidationQueue queue;
    int millis = 0;
    for (const char* const key : {"b:1", "a:2", "a:1", "b:1", "a:2"}) {
      queue.add_key(key, at(++millis));
    }
    return take(queue, std::nullopt, {.prefixes = prefixes, .is_broadcast = true});
  };
  EXPECT_EQ(broadcast({"a:", "b:"}), message({"a:1", "a:2"}) + message({"b:1"}));
  EXPECT_EQ(broadcast({""}), message({"a:1", "a:2", "b:1"}));
}

TEST(InvalidationQueue, EverythingReplacesWhatLeavesWithItButNothingLater) {
  InvalidationQueue queue;
  queue.add_key("a", at(1));
  queue.add_everything(at(2));
  queue.add_everything(at(3));
  queue.add_key("a", at(4));
  queue.add_key("", at(5));
  EXPECT_EQ(take(queue, at(5)), kEverything);
  EXPECT_EQ(take(queue, std::nullopt), message({""}));
}

TEST(Invalidation, IsAChannelMessageInVersionTwo) {
  Invalidation invalidation;
  invalidation.add_everything();
  EXPECT_EQ(invalidation.encode(resp::Version::Two),
            "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n");
}

}  // namespace
}  // namespace kvferry::front::invalidation_queue_test
