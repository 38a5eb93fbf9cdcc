#include "core/protocol/redis_commands/effect.h"

#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::redis::effect_test {
namespace {

using base::Effect;
using Words = std::vector<std::string_view>;

/// The request has `missing` more arguments, which have not arrived.
Request request_of(const Words& words, std::uint32_t missing = 0) {
  return {.command = *resolve(words).command,
          .args = words,
          .arg_count = static_cast<std::uint32_t>(words.size()) + missing,
          .bytes = {}};
}

TEST(RedisEffect, FollowsTheCommandTableAndTheArguments) {
  const struct {
    Words words;
    Effect effect;
    bool changes_data;
  } table[] = {
      {{"GET", "a"}, Effect::Read, false},
      {{"MGET", "a", "b"}, Effect::Read, false},
      {{"DBSIZE"}, Effect::Read, false},
      {{"EVAL_RO", "return 1", "0"}, Effect::Read, false},
      {{"SORT", "a"}, Effect::Read, false},
      {{"BITFIELD", "a", "GET", "u8", "0"}, Effect::Read, false},
      {{"SET", "a", "1"}, Effect::IdempotentWrite, true},
      {{"SET", "a", "1", "EX", "10"}, Effect::IdempotentWrite, true},
      {{"DEL", "a"}, Effect::IdempotentWrite, true},
      {{"SCRIPT", "LOAD", "return 1"}, Effect::IdempotentWrite, false},
      {{"SET", "a", "1", "nx"}, Effect::Write, true},
      {{"SET", "a", "1", "Get"}, Effect::Write, true},
      {{"ZADD", "a", "INCR", "1", "m"}, Effect::Write, true},
      {{"SORT", "a", "STORE", "b"}, Effect::Write, true},
      {{"BITFIELD", "a", "INCRBY", "u8", "0", "1"}, Effect::Write, true},
      {{"INCR", "a"}, Effect::Write, true},
      {{"LPUSH", "a", "x"}, Effect::Write, true},
      {{"EVAL", "return 1", "0"}, Effect::Write, true},
      {{"PUBLISH", "channel", "x"}, Effect::Write, false},
      {{"NOT.KNOWN", "a"}, Effect::Write, true},
  };
  for (const auto& row : table) {
    SCOPED_TRACE(testing::PrintToString(row.words));
    EXPECT_EQ(effect_of(request_of(row.words)), row.effect);
    EXPECT_EQ(changes_data(request_of(row.words)), row.changes_data);
  }
}

TEST(RedisEffect, AConditionOrAnUnknownOptionMakesAPlainWrite) {
  for (const Words& words :
       std::vector<Words>{{"SET", "lock", "me", "IFEQ", "free"},
                          {"SET", "a", "1", "EX", "10", "NEW"},
                          {"EXPIRE", "a", "10", "GT"},
                          {"PEXPIREAT", "a", "10", "NEW"},
                          {"SETEX", "a", "10", "v", "NEW"},
                          {"ZADD", "a", "NEW", "1", "m"},
                          {"ZADD", "a", "1", "m", "NEW", "x"},
                          {"ZADD", "a", "CH", "1", "m"},
                          {"GEOADD", "a", "NEW", "1", "2", "m"},
                          {"XDEL", "s", "NEW", "1-1"},
                          {"XACK", "s", "g", "1-1", "NEW"},
                          {"SORT", "a", "NEW", "b"},
                          {"SORT", "a", "NEW", "BY", "STORE", "b"},
                          {"GEORADIUS", "a", "1", "2", "3", "km", "NEW", "b"},
                          {"GEORADIUSBYMEMBER", "a", "m", "3", "km", "STORE", "b"},
                          {"BITFIELD", "a", "NEW", "u8", "0"}}) {
    EXPECT_EQ(effect_of(request_of(words)), Effect::Write) << testing::PrintToString(words);
  }
}

TEST(RedisEffect, DataIsNotTakenForAnOption) {
  for (const Words& words : std::vector<Words>{{"SET", "nx", "get", "KEEPTTL"},
                                               {"SADD", "a", "nx", "xx"},
                                               {"HSET", "a", "f", "v", "incr", "1"},
                                               {"EXPIRE", "nx", "10"},
                                               {"ZADD", "a", "-1", "nx", "inf", "xx"},
                                               {"GEOADD", "a", "1", "2", "nx"},
                                               {"XACK", "s", "nx", "1-1", "2"}}) {
    EXPECT_EQ(effect_of(request_of(words)), Effect::IdempotentWrite)
        << testing::PrintToString(words);
  }
  for (const Words& words :
       std::vector<Words>{{"SORT", "a", "BY", "store", "LIMIT", "0", "1", "alpha"},
                          {"GEORADIUS", "a", "1", "2", "3", "km", "COUNT", "1", "ANY"},
                          {"GEORADIUSBYMEMBER", "a", "store", "3", "km", "WITHDIST"}}) {
    EXPECT_EQ(effect_of(request_of(words)), Effect::Read) << testing::PrintToString(words);
  }
}

TEST(RedisEffect, AssumesTheWorstOfArgumentsThatHaveNotArrived) {
  EXPECT_EQ(effect_of(request_of({"SET", "a"}, 2)), Effect::Write);
  EXPECT_EQ(effect_of(request_of({"SORT", "a"}, 2)), Effect::Write);
  EXPECT_EQ(effect_of(request_of({"MGET", "a"}, 2)), Effect::Read);
}

TEST(RedisEffect, ReadsAreTheReadonlyCommands) {
  for (const Command& command : all_commands()) {
    const Request request{.command = command, .args = {}, .arg_count = 1, .bytes = {}};
    EXPECT_EQ(effect_of(request) == Effect::Read, (command.flags & kReadonly) != 0) << command.name;
  }
}

}  // namespace
}  // namespace kvferry::redis::effect_test
