#include "ring/service/memcache_operation.h"

#include <string_view>

#include <gtest/gtest.h>

#include "core/protocol/memcache/request_parser.h"

namespace kvferry::convergence::memcache_operation_test {
namespace {

memcache::Request parsed(std::string_view bytes) {
  return memcache::RequestParser(memcache::ParserLimits{}).parse(bytes).value();
}

std::string command_of(const memcache::Request& request, std::int64_t unix_ms) {
  std::string scratch = "old";
  return std::string(store_command(request, unix_ms, scratch));
}

TEST(MemcacheOperation, KnowsTheWritesThatIgnoreTheOldValue) {
  for (const char* const bytes : {"set k 1 2 1\r\nv\r\n", "set k 1 2 1 noreply\r\nv\r\n",
                                  "delete k\r\n", "delete k 0\r\n", "delete k 0 noreply\r\n"}) {
    EXPECT_TRUE(is_overwrite(parsed(bytes))) << bytes;
  }
  for (const char* const bytes : {"add k 1 2 1\r\nv\r\n", "set k x 2 1\r\nv\r\n", "delete k 5\r\n",
                                  "incr k 1\r\n", "touch k 1\r\n", "md k I\r\n"}) {
    EXPECT_FALSE(is_overwrite(parsed(bytes))) << bytes;
  }
}

TEST(MemcacheOperation, MakesTheExpiryOfASetAbsolute) {
  EXPECT_EQ(command_of(parsed("set k 7 10 1 noreply\r\nv\r\n"), 1'800'000'000'500),
            "set k 7 1800000010 1\r\nv\r\n");
  for (const char* const bytes :
       {"set k 7 0 1\r\nv\r\n", "set k 7 -1 1\r\nv\r\n", "set k 7 2592001 1\r\nv\r\n"}) {
    EXPECT_EQ(command_of(parsed(bytes), 1'800'000'000'500), bytes);
  }
}

TEST(MemcacheOperation, AlwaysAsksTheStoreForAReply) {
  EXPECT_FALSE(parsed(command_of(parsed("incr k 1 noreply\r\n"), 0)).noreply);
  EXPECT_FALSE(parsed(command_of(parsed("mg k v q\r\n"), 0)).quiet);
}

TEST(MemcacheOperation, DropsTheNoreplyThatARouteHasSpoiled) {
  EXPECT_TRUE(is_overwrite(parsed("set k 0 0 1 noreplY\r\nv\r\n")));
  EXPECT_EQ(command_of(parsed("set k 0 0 1 noreplY\r\nv\r\n"), 0), "set k 0 0 1\r\nv\r\n");
  EXPECT_EQ(command_of(parsed("cas k 0 0 1 9 noreplY\r\nv\r\n"), 0), "cas k 0 0 1 9\r\nv\r\n");
}

TEST(MemcacheOperation, RefusesToMarkAnItemAsStale) {
  EXPECT_NE(refusal_of(parsed("md k I T30\r\n")), "");
  EXPECT_EQ(refusal_of(parsed("md I T30\r\n")), "");
}

TEST(MemcacheOperation, FindsTheReadsThatReturnACasValue) {
  EXPECT_TRUE(returns_cas(parsed("gets k\r\n")));
  EXPECT_TRUE(returns_cas(parsed("mg k v c\r\n")));
  EXPECT_FALSE(returns_cas(parsed("mg c v Oc\r\n")));
  EXPECT_FALSE(returns_cas(parsed("get k\r\n")));
}

TEST(MemcacheOperation, DecodesABase64Key) {
  EXPECT_EQ(plain_key(parsed("mg a2V5 b v\r\n")), "key");
  EXPECT_EQ(plain_key(parsed("mg a2V5 v\r\n")), "a2V5");
}

TEST(MemcacheOperation, TakesOnlyAFlushWithoutDelay) {
  EXPECT_TRUE(is_flush(parsed("flush_all\r\n")));
  EXPECT_TRUE(is_flush(parsed("flush_all 0 noreply\r\n")));
  EXPECT_FALSE(is_flush(parsed("flush_all 10\r\n")));
}

}  // namespace
}  // namespace kvferry::convergence::memcache_operation_test
