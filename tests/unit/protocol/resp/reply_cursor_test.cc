#include "protocol/resp/reply_cursor.h"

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

}  // namespace
}  // namespace kvferry::resp::reply_cursor_test
