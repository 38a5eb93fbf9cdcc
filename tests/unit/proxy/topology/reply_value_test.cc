#include "proxy/topology/reply_value.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::topology::reply_value_test {
namespace {

TEST(ReplyValue, HoldsEveryKindOfValue) {
  const ReplyValue reply =
      parse_reply("*6\r\n+a\r\n:7\r\n$1\r\nb\r\n$-1\r\n-ERR x\r\n*0\r\n").value();
  EXPECT_EQ(reply.field("a").number(), 7U);
  EXPECT_EQ(reply.field("b").kind, ReplyValue::Kind::Null);
  EXPECT_TRUE(reply.item(4).is_error());
  EXPECT_TRUE(reply.item(5).is_array());
  EXPECT_EQ(reply.item(6).kind, ReplyValue::Kind::Null);
}

TEST(ReplyValue, RefusesWhatIsNotExactlyOneReply) {
  for (const char* bytes : {"", "\r\n", "+a", "+a\r\n+b\r\n", "$2\r\na\r\n", "$1\r\nab\r\n",
                            "*2\r\n:1\r\n", "*-2\r\n", "%0\r\n", "*99999999999999999999\r\n"}) {
    EXPECT_FALSE(parse_reply(bytes)) << bytes;
  }
}

TEST(ReplyValue, LimitsDepthAndCount) {
  std::string nested = ":1\r\n";
  for (std::size_t depth = 0; depth < kReplyDepthMax; ++depth) {
    nested.insert(0, "*1\r\n");
  }
  EXPECT_TRUE(parse_reply(nested));
  EXPECT_FALSE(parse_reply("*1\r\n" + nested));

  std::string wide = "*" + std::to_string(kReplyValuesMax) + "\r\n";
  for (std::size_t count = 0; count < kReplyValuesMax; ++count) {
    wide += "+\r\n";
  }
  EXPECT_FALSE(parse_reply(wide));
}

TEST(ReplyValue, AnExcerptIsShortAndPrintable) {
  EXPECT_EQ(excerpt("a\r\n\x1b"), "'a?\?\?'");
  EXPECT_EQ(excerpt(std::string(999, 'x')), "'" + std::string(kQuotedBytesMax, 'x') + "...'");
}

}  // namespace
}  // namespace kvferry::topology::reply_value_test
