// Replies of Redis as a RouteReply holds them.
#include <string>

#include <gtest/gtest.h>

#include "core/call/target.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/request/route_reply.h"

namespace kvferry::request::redis_reply_test {
namespace {

call::ReplyPart part_of(std::string_view bytes, bool is_first = true, bool is_last = true) {
  return {.bytes = bytes,
          .code = call::redis_reply_code(bytes[0], bytes.size() > 1 ? bytes[1] : '\0'),
          .is_first = is_first,
          .is_last = is_last};
}

struct Case {
  std::string_view command;
  std::string_view reply;
  ResultClass result_class;
  AnswerCode code;
  std::string_view value = {};
  call::Failure failure{};
};

constexpr Case kCases[] = {
    {"get", "$5\r\nhello\r\n", ResultClass::Good, AnswerCode::Ok, "hello"},
    {"get", "$0\r\n\r\n", ResultClass::Good, AnswerCode::Ok},
    {"get", "$-1\r\n", ResultClass::Ok, AnswerCode::End},
    {"get", "_\r\n", ResultClass::Ok, AnswerCode::End},
    {"get", "=8\r\ntxt:hi!!\r\n", ResultClass::Good, AnswerCode::Ok, "hi!!"},
    {"set", "+OK\r\n", ResultClass::Good, AnswerCode::Ok},
    {"del", ":0\r\n", ResultClass::Good, AnswerCode::Ok},
    {"blpop", "*-1\r\n", ResultClass::Ok, AnswerCode::End},
    {"hgetall", "*0\r\n", ResultClass::Ok, AnswerCode::End},
    {"hgetall", "%0\r\n", ResultClass::Ok, AnswerCode::End},
    {"smembers", "~0\r\n", ResultClass::Ok, AnswerCode::End},
    {"lrange", "*1\r\n$1\r\na\r\n", ResultClass::Good, AnswerCode::Ok},
    {"keys", "*0\r\n", ResultClass::Ok, AnswerCode::End},
    // Sets may have nothing in common.
    {"sinter", "*0\r\n", ResultClass::Good, AnswerCode::Ok},
    {"exec", "*0\r\n", ResultClass::Good, AnswerCode::Ok},
    {"mget", "*2\r\n$-1\r\n$-1\r\n", ResultClass::Ok, AnswerCode::End},
    {"mget", "*2\r\n_\r\n_\r\n", ResultClass::Ok, AnswerCode::End},
    {"mget", "*2\r\n$-1\r\n$1\r\na\r\n", ResultClass::Good, AnswerCode::Ok},
    {"get", "-WRONGTYPE Operation\r\n", ResultClass::Any, AnswerCode::Error},
    {"get", "!5\r\nERR x\r\n", ResultClass::Any, AnswerCode::Error},
    {"get",
     "-UNAVAIL kvferry: no usable backend (pool a)\r\n",
     ResultClass::Any,
     AnswerCode::ServerError,
     {},
     call::not_sent(call::FailureKind::Down)},
    // A backend that is itself kvferry reports its failures on the wire.
    {"get", "-UNAVAIL kvferry: any words\r\n", ResultClass::Any, AnswerCode::ServerError},
    {"get", "-UNAVAIL any words\r\n", ResultClass::Any, AnswerCode::Error},
};

TEST(RedisReply, IsClassifiedByWhatTheCommandMeans) {
  for (const Case& each : kCases) {
    RouteReply reply;
    call::ReplyPart part = part_of(each.reply);
    part.failure = each.failure;
    reply.take(part, *redis::find_command(each.command));
    EXPECT_EQ(reply.natural_class(), each.result_class) << each.command << " " << each.reply;
    EXPECT_EQ(reply.code(), each.code) << each.command << " " << each.reply;
    EXPECT_EQ(reply.value(), each.value) << each.reply;
    EXPECT_TRUE(reply.is_redis());
  }
}

TEST(RedisReply, ComesInAnyParts) {
  for (const Case& each : kCases) {
    for (std::size_t cut = 1; cut < each.reply.size(); ++cut) {
      const redis::Command& command = *redis::find_command(each.command);
      RouteReply reply;
      reply.take(part_of(each.reply.substr(0, cut), true, false), command);
      EXPECT_FALSE(reply.is_complete());
      reply.take(part_of(each.reply.substr(cut), false, true), command);
      EXPECT_EQ(reply.natural_class(), each.result_class) << each.reply << " at " << cut;
      EXPECT_EQ(reply.bytes(), each.reply);
    }
  }
}

TEST(RedisReply, OneThatIsCutOffIsAnError) {
  const redis::Command& command = *redis::find_command("get");
  RouteReply reply;
  reply.take(part_of("$5\r\nhe", true, false), command);
  call::ReplyPart last = part_of("x", false, true);
  last.bytes = {};
  last.is_broken = true;
  reply.take(last, command);
  EXPECT_EQ(reply.natural_class(), ResultClass::Any);
  EXPECT_TRUE(reply.bytes().starts_with("-UNAVAIL kvferry: connection lost"));
}

TEST(RedisReply, OneThatIsTooLargeIsAnError) {
  const redis::Command& command = *redis::find_command("lrange");
  RouteReply reply;
  const std::string piece(kRedisReplyBytesMax / 2, 'x');
  reply.take(part_of(piece, true, false), command);
  reply.take(part_of(piece, false, false), command);
  reply.take(part_of(piece, false, false), command);
  reply.take(part_of("x", false, true), command);
  EXPECT_EQ(reply.code(), AnswerCode::ServerError);
  EXPECT_TRUE(reply.bytes().starts_with("-OVERLOAD kvferry: the reply exceeds")) << reply.bytes();
}

}  // namespace
}  // namespace kvferry::request::redis_reply_test
