#include "pool/repeatable.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::pool::repeatable_test {
namespace {

using memcache::Command;

TEST(Repeatable, OfMemcachedGoesByTheCommandAndItsFlags) {
  const struct {
    Command command;
    const char* request;
    Repeatable kind;
  } table[] = {
      {Command::Get, "get a b\r\n", Repeatable::Read},
      {Command::Gets, "gets a\r\n", Repeatable::Read},
      {Command::Mg, "mg a\r\n", Repeatable::Read},
      {Command::Mg, "mg NRT v t f k O12\r\n", Repeatable::Read},
      {Command::Mg, "mg a v N30\r\n", Repeatable::No},
      {Command::Mg, "mg a R30 v\r\n", Repeatable::No},
      {Command::Mg, "mg a  T30\r\n", Repeatable::No},
      {Command::Set, "set a 0 0 1\r\nx\r\n", Repeatable::Idempotent},
      {Command::Delete, "delete a\r\n", Repeatable::Idempotent},
      {Command::Gat, "gat 10 a\r\n", Repeatable::Idempotent},
      {Command::Add, "add a 0 0 1\r\nx\r\n", Repeatable::No},
      {Command::Append, "append a 0 0 1\r\nx\r\n", Repeatable::No},
      {Command::Incr, "incr a 1\r\n", Repeatable::No},
      {Command::Cas, "cas a 0 0 1 7\r\nx\r\n", Repeatable::No},
      {Command::Ms, "ms a 1\r\nx\r\n", Repeatable::No},
      {Command::Unknown, "what\r\n", Repeatable::No},
  };
  for (const auto& row : table) {
    call::Call call;
    call.command = row.command;
    EXPECT_EQ(repeatable(Protocol::Memcached, call, row.request), row.kind) << row.request;
  }
}

TEST(Repeatable, OfRedisGoesByTheCommandTableAndConditions) {
  const struct {
    std::vector<std::string_view> words;
    Repeatable kind;
  } table[] = {
      {{"GET", "a"}, Repeatable::Read},
      {{"MGET", "a", "b"}, Repeatable::Read},
      {{"DBSIZE"}, Repeatable::Read},
      {{"SET", "a", "1"}, Repeatable::Idempotent},
      {{"SET", "a", "1", "EX", "10"}, Repeatable::Idempotent},
      {{"SET", "a", "1", "nx"}, Repeatable::No},
      {{"SET", "a", "1", "Get"}, Repeatable::No},
      {{"ZADD", "a", "INCR", "1", "m"}, Repeatable::No},
      {{"DEL", "a"}, Repeatable::Idempotent},
      {{"INCR", "a"}, Repeatable::No},
      {{"LPUSH", "a", "x"}, Repeatable::No},
      {{"EVAL", "return 1", "0"}, Repeatable::No},
      {{"NOT.KNOWN", "a"}, Repeatable::No},
  };
  for (const auto& row : table) {
    call::Call call;
    call.redis_command = redis::resolve(row.words).command->id;
    std::string request;
    resp::append_request(row.words, request);
    EXPECT_EQ(repeatable(Protocol::Redis, call, request), row.kind) << request;
  }
  // Calls that nobody gave a command, such as transactions.
  EXPECT_EQ(repeatable(Protocol::Redis, call::Call{}, "*1\r\n$4\r\nEXEC\r\n"), Repeatable::No);
}

}  // namespace
}  // namespace kvferry::pool::repeatable_test
