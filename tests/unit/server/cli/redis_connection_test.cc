#include "server/cli/redis_connection.h"

#include <fmt/format.h>

#include <gtest/gtest.h>

namespace kvferry::cli::redis_connection_test {
namespace {

std::string parts_of(std::string_view text) {
  const auto url = parse_redis_url(text);
  return url ? fmt::format("{}|{}|{}|{}|{}", url->user, url->password, url->host, url->port,
                           url->database.value_or(99))
             : "";
}

TEST(RedisUrl, OnlyTheHostIsRequired) {
  EXPECT_EQ(parts_of("redis://cache"), "||cache|6379|99");
  EXPECT_EQ(parts_of("valkey://pw@[::1]/"), "|pw|::1|6379|99");
  EXPECT_EQ(parts_of("redis://me:a:@/%25@[::1]:7/0"), "me|a:@/%|::1|7|0");
}

TEST(RedisUrl, MalformedPartsAreRefused) {
  for (const char* const text :
       {"redis://", "rediss://a", "redis://a:", "redis://a:0", "redis://a:65536", "redis://a/b",
        "redis://a/65536", "redis://%@a"}) {
    EXPECT_EQ(parts_of(text), "") << text;
  }
}

}  // namespace
}  // namespace kvferry::cli::redis_connection_test
