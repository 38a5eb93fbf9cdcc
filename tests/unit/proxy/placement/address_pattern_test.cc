#include "proxy/placement/address_pattern.h"

#include <gtest/gtest.h>

namespace kvferry::placement::address_pattern_test {
namespace {

bool matches(const char* pattern, const char* host, std::uint16_t port = 1) {
  return AddressPattern::parse(pattern).value().matches(host, port);
}

TEST(AddressPattern, MatchesNamesAddressesAndPorts) {
  EXPECT_TRUE(matches("Redis.example", "redis.EXAMPLE"));
  EXPECT_FALSE(matches("redis", "redis2"));
  EXPECT_TRUE(matches("10.0.0.1:7", "10.0.0.1", 7));
  EXPECT_FALSE(matches("10.0.0.1:7", "10.0.0.1", 8));
  EXPECT_TRUE(matches("[fd00::1]:7", "fd00:0::1", 7));
  EXPECT_TRUE(matches("fd00::1", "fd00::1"));
  EXPECT_FALSE(matches("db", "0db"));
}

TEST(AddressPattern, ANetworkMatchesOnlyItsAddresses) {
  EXPECT_TRUE(matches("10.0.0.0/23", "10.0.1.255"));
  EXPECT_FALSE(matches("10.0.0.0/23", "10.0.2.0"));
  EXPECT_TRUE(matches("10.0.0.0/8", "::ffff:10.1.1.1"));
  EXPECT_TRUE(matches("fd00::/8", "fdff::1"));
  EXPECT_FALSE(matches("0.0.0.0/0", "fd00::1"));
  EXPECT_FALSE(matches("::/0", "db"));
}

TEST(AddressPattern, RefusesMalformedText) {
  for (const char* text : {"", "a b", "a:", "a:0", "a:65536", ":1", "[", "[]", "*.example",
                           "10.0.0.0/33", "fd00::/129", "name/8", "10.0.0.0/", "10.0.0/8"}) {
    EXPECT_FALSE(AddressPattern::parse(text)) << text;
  }
}

}  // namespace
}  // namespace kvferry::placement::address_pattern_test
