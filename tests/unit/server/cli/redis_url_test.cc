#include "server/cli/redis_url.h"

#include <fmt/format.h>

#include <gtest/gtest.h>

namespace kvferry::cli::redis_url_test {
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

TEST(RedisUrl, ASchemeWithAFurtherSMeansTls) {
  EXPECT_FALSE(parse_redis_url("redis://a")->uses_tls);
  EXPECT_TRUE(parse_redis_url("rediss://a")->uses_tls);
  EXPECT_TRUE(parse_redis_url("valkeys://a")->uses_tls);
}

TEST(RedisUrl, TheShownAddressHasNoLogin) {
  EXPECT_EQ(host_and_port(*parse_redis_url("redis://me:secret@a/1")), "a:6379");
  EXPECT_EQ(host_and_port(*parse_redis_url("redis://[fe80::1%eth0]:7")), "[fe80::1%eth0]:7");
}

TEST(RedisUrl, MalformedPartsAreRefused) {
  for (const char* const text :
       {"redis://", "http://a", "redis://a:", "redis://a:0", "redis://a:65536", "redis://a/b",
        "redis://a/65536", "redis://%@a", "redis://me:secret:6379", "redis://a?password=secret"}) {
    EXPECT_EQ(parts_of(text), "") << text;
  }
}

}  // namespace
}  // namespace kvferry::cli::redis_url_test
