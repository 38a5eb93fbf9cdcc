#include "proxy/pool/redis/tracking/invalidation_feed.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::pool::invalidation_feed_test {
namespace {

std::string push(std::string_view body) {
  return std::string(">2\r\n$10\r\ninvalidate\r\n").append(body);
}

TEST(InvalidationReader, ReadsKeysAndFlushes) {
  std::vector<std::string_view> keys;
  const std::string two_keys = push("*2\r\n$4\r\na\r\nb\r\n$0\r\n\r\n");
  EXPECT_EQ(read_invalidation(two_keys, keys), InvalidationKind::Keys);
  EXPECT_EQ(keys, (std::vector<std::string_view>{"a\r\nb", ""}));
  EXPECT_EQ(read_invalidation(push("_\r\n"), keys), InvalidationKind::Everything);
  EXPECT_EQ(read_invalidation(">2\r\n$4\r\nnews\r\n:1\r\n", keys), InvalidationKind::OtherPush);
}

TEST(InvalidationReader, RejectsAnythingButAnArrayOfKeys) {
  std::vector<std::string_view> keys;
  for (const std::string_view body :
       {"", ":1\r\n", "*1\r\n:1\r\n", "*2\r\n$1\r\na\r\n", "*0\r\nx"}) {
    EXPECT_EQ(read_invalidation(push(body), keys), InvalidationKind::Malformed) << body;
  }
}

}  // namespace
}  // namespace kvferry::pool::invalidation_feed_test
