#include "proxy/route/tracking/cached_replies.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace kvferry::route::cached_replies_test {
namespace {

base::SteadyTime at(int millis) {
  return base::SteadyTime(base::Millis(millis));
}

/// Returns the freshness of a near cache that serves, at 100 ms, what was read after `cutoff`.
Freshness after(int cutoff) {
  return {.now = at(100), .ttl = base::Millis(100 - cutoff)};
}

std::string with(const std::string& entry, const CachedReply& added, std::size_t bytes_max = 9999) {
  std::string out;
  add_cached_reply(entry, added, after(0), bytes_max, out);
  return out;
}

TEST(CachedReplies, EachReplyKeepsItsOwnAge) {
  const std::string entry = with(with("", {"a", "one", at(10)}), {"b", "two", at(20)});
  EXPECT_EQ(find_cached_reply(entry, "a", after(9)), "one");
  EXPECT_EQ(find_cached_reply(entry, "a", after(10)), std::nullopt);
  EXPECT_EQ(find_cached_reply(entry, "b", after(10)), "two");
  EXPECT_EQ(find_cached_reply(entry, "c", after(0)), std::nullopt);
}

TEST(CachedReplies, NoReplyOutlivesItsKey) {
  const std::string entry =
      with(with("", {"a", "one", at(10), at(101)}), {"b", "two", at(10), at(100)});
  EXPECT_EQ(find_cached_reply(entry, "a", after(0)), "one");
  EXPECT_EQ(find_cached_reply(entry, "b", after(0)), std::nullopt);
}

TEST(CachedReplies, OlderRepliesGoAtTheLimits) {
  std::string entry;
  for (std::size_t i = 0; i <= kCachedRepliesMax; ++i) {
    entry = with(entry, {std::to_string(i), "x", at(10)});
  }
  EXPECT_EQ(find_cached_reply(entry, "0", after(0)), std::nullopt);
  EXPECT_EQ(find_cached_reply(entry, "1", after(0)), "x");
  entry = with(entry, {"big", "value", at(10)}, 5);
  EXPECT_EQ(find_cached_reply(entry, "big", after(0)), "value");
  EXPECT_EQ(find_cached_reply(entry, "9", after(0)), std::nullopt);
}

}  // namespace
}  // namespace kvferry::route::cached_replies_test
