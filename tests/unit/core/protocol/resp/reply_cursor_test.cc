#include "core/protocol/resp/reply_cursor.h"

#include <gtest/gtest.h>

namespace kvferry::resp::reply_cursor_test {
namespace {

TEST(ReplyCursor, ReadsValuesInTheirOrder) {
  ReplyCursor reply("*6\r\n+OK\r\n$3\r\na\r\n\r\n:-7\r\n%1\r\n+k\r\n*0\r\n=7\r\ntxt:abc\r\n_\r\n");
  std::int64_t count = 0;
  std::int64_t number = 0;
  std::string_view text;
  ASSERT_TRUE(reply.array(count));
  EXPECT_EQ(count, 6);
  ASSERT_TRUE(reply.text(text));
  EXPECT_EQ(text, "OK");
  ASSERT_TRUE(reply.text(text));
  EXPECT_EQ(text, "a\r\n");
  ASSERT_TRUE(reply.integer(number));
  EXPECT_EQ(number, -7);
  ASSERT_TRUE(reply.array(count));
  EXPECT_EQ(count, 2);
  ASSERT_TRUE(reply.text(text) && reply.skip());
  ASSERT_TRUE(reply.text(text));
  EXPECT_EQ(text, "abc");
  EXPECT_FALSE(reply.is_over());
  ASSERT_TRUE(reply.array(count));
  EXPECT_EQ(count, -1);
  EXPECT_TRUE(reply.is_over());
}

TEST(ReplyCursor, IsLostForGoodOnceSomethingElseStandsThere) {
  for (const char* bytes :
       {"", "*", "*1", "*1\r", "$1\r\na\r\n", "*x\r\n", "*-2\r\n", "*999999\r\n"}) {
    ReplyCursor reply(bytes);
    std::int64_t count = 0;
    EXPECT_FALSE(reply.array(count)) << bytes;
    EXPECT_FALSE(reply.skip()) << bytes;
    EXPECT_FALSE(reply.is_over()) << bytes;
  }
  for (const char* bytes :
       {":1\r\n", "$-1\r\n", "$2\r\na\r\n", "$1\r\nab\r\n", "$99999999999\r\na\r\n"}) {
    ReplyCursor reply(bytes);
    std::string_view text;
    EXPECT_FALSE(reply.text(text)) << bytes;
  }
  ReplyCursor reply("+1\r\n:1\r\n");
  std::int64_t number = 0;
  EXPECT_FALSE(reply.integer(number));
  EXPECT_FALSE(reply.integer(number)) << "it went on";
}

TEST(ReplyCursor, ANullIsOptional) {
  ReplyCursor reply("$-1\r\n*-1\r\n_\r\n-ERR x\r\n");
  EXPECT_TRUE(reply.null() && reply.null() && reply.null());
  EXPECT_FALSE(reply.null());
  EXPECT_EQ(reply.type(), '-');
  std::string_view text;
  EXPECT_TRUE(reply.line(text) && reply.is_over());
  EXPECT_EQ(text, "ERR x");
}

TEST(ReplyCursor, SplitsOnlyWholeArrays) {
  using Views = std::vector<std::string_view>;
  Views parts;
  EXPECT_TRUE(split_array("*2\r\n*1\r\n*0\r\n$-1\r\n", parts));
  EXPECT_EQ(parts, (Views{"*1\r\n*0\r\n", "$-1\r\n"}));
  EXPECT_TRUE(split_words("*2\r\n$1\r\na\r\n$0\r\n\r\n", parts));
  EXPECT_EQ(parts, (Views{"a", ""}));
  EXPECT_FALSE(split_words("*1\r\n+a\r\n", parts));
  for (const char* bytes :
       {"", "*-1\r\n", "~0\r\n", "*0\r\nx", "*2\r\n$1\r\na\r\n", "*9223372036854775807\r\n"}) {
    EXPECT_FALSE(split_array(bytes, parts) || split_words(bytes, parts)) << bytes;
  }
}

TEST(InfoField, IsThatOfTheWholeName) {
  const std::string_view info =
      "$40\r\n# Server\r\nxredis_version:1\r\nredis_version:7.0.15\r\nrun_id:ab\r\n\r\n";
  EXPECT_EQ(info_field(info, "redis_version"), "7.0.15");
  EXPECT_EQ(info_field(info, "run_id"), "ab");
  EXPECT_EQ(info_field(info, "id"), "");
  EXPECT_EQ(info_field("-NOPERM x\r\n", "run_id"), "");
  EXPECT_EQ(info_field("# x\r\nrole_x:1\r\nrole:a:b\r\n", "role"), "a:b");
  EXPECT_EQ(info_field("role_x:1\r\n", "role"), "");
  EXPECT_EQ(info_field("STAT pid 7\r\nEND\r\n", "STAT pid", ' '), "7");
}

}  // namespace
}  // namespace kvferry::resp::reply_cursor_test
