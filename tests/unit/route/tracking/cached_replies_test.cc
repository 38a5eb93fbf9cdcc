#include "route/tracking/cached_replies.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace kvferry::route::cached_replies_test {
namespace {

base::SteadyTime at(int millis) {
  return base::SteadyTime(base::Millis(millis));
}

std::string with(const std::string& entry, const CachedReply& added, std::size_t bytes_max = 9999) {
  std::string out;
  add_cached_reply(entry, added, at(0), bytes_max, out);
  return out;
}

TEST(CachedReplies, EachReplyKeepsItsOwnAge) {
  const std::string entry = with(with("", {"a", "one", at(10)}), {"b", "two", at(20)});
  EXPECT_EQ(find_cached_reply(entry, "a", at(9)), "one");
  EXPECT_EQ(find_cached_reply(entry, "a", at(10)), std::nullopt);
  EXPECT_EQ(find_cached_reply(entry, "b", at(10)), "two");
  EXPECT_EQ(find_cached_reply(entry, "c", at(0)), std::nullopt);
}

TEST(CachedReplies, OlderRepliesGoAtTheLimits) {
  std::string entry;
  for (std::size_t i = 0; i <= kCachedRepliesMax; ++i) {
    entry = with(entry, {std::to_string(i), "x", at(10)});
  }
  EXPECT_EQ(find_cached_reply(entry, "0", at(0)), std::nullopt);
  EXPECT_EQ(find_cached_reply(entry, "1", at(0)), "x");
  entry = with(entry, {"big", "value", at(10)}, 5);
  EXPECT_EQ(find_cached_reply(entry, "big", at(0)), "value");
  EXPECT_EQ(find_cached_reply(entry, "9", at(0)), std::nullopt);
}

}  // namespace
}  // namespace kvferry::route::cached_replies_test
