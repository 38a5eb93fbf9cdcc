#include "config/pools/spread_check.h"

#include <string>

#include <gtest/gtest.h>

#include "config/loader.h"

namespace kvferry::config::spread_check_test {
namespace {

std::string pool(int number, const std::string& keys) {
  const std::string digits = std::to_string(number);
  return "p" + digits + ": {listen: 'h:" + digits + "', timeout: 400, " + keys + "}\n";
}

std::string codes(const Loaded& loaded) {
  std::string out;
  for (const Problem& problem : loaded.problems) {
    out += problem.pool + " " + problem.code + ";";
  }
  return out;
}

TEST(SpreadCheck, BuildsOneRingForPoolsThatShareTheirServers) {
  std::string text = pool(1, "servers: &all ['a:1:1', 'b:1:1', 'c:1:1']");
  for (int number = 2; number <= 200; ++number) {
    text += pool(number,
                 number % 2 == 0 ? "servers: *all" : "servers: *all, hash: md5, hash_tag: '{}'");
  }
  const Loaded loaded = load_text("f", text);
  ASSERT_TRUE(loaded.model) << loaded.text();
  EXPECT_EQ(loaded.rings_built, 1U);
}

TEST(SpreadCheck, ReportsASharedFindingForEachPoolAndForNoOther) {
  const Loaded loaded =
      load_text("f", pool(1, "servers: &bad ['a:1:1', 'b:1:9999']") +
                         pool(2, "servers: ['a:1:1', 'b:1:1']") + pool(3, "servers: *bad"));
  EXPECT_EQ(codes(loaded), "p1 W10;p3 W10;");
  EXPECT_EQ(loaded.rings_built, 2U);
}

TEST(SpreadCheck, WarnsOfAHashThatIsTooNarrowForARing) {
  const auto found = [](const std::string& keys) {
    return codes(load_text("f", pool(1, keys + ", servers: ['a:1:1', 'b:1:1']")));
  };
  EXPECT_EQ(found("hash: crc32"), "p1 W16;");
  EXPECT_EQ(found("hash: crc16_slot, distribution: ring_memcached"), "p1 W16;");
  EXPECT_EQ(found("hash: crc32a"), "");
  EXPECT_EQ(found("hash: crc32, distribution: modula"), "");
  EXPECT_EQ(codes(load_text("f", pool(1, "hash: crc32, servers: ['a:1:1']"))), "");
}

}  // namespace
}  // namespace kvferry::config::spread_check_test
