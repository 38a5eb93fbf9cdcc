#include "core/protocol/redis_commands/waiting.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::redis::waiting_test {
namespace {

struct Case {
  std::vector<std::string_view> args;
  bool is_possible;
  std::int64_t milliseconds;  // -1: for ever.
};

TEST(Waiting, IsReadWhereTheServerReadsIt) {
  const Case cases[] = {
      {{"GET", "k"}, false, 0},
      {{"LPOP", "k", "1"}, false, 0},
      {{"BLPOP", "a", "b", "3"}, true, 3000},
      {{"blpop", "a", "0.0015"}, true, 2},
      {{"BRPOP", "a", "0"}, true, -1},
      {{"BLMOVE", "a", "b", "LEFT", "RIGHT", "1e1"}, true, 10000},
      {{"BRPOPLPUSH", "a", "b", "0x10"}, true, 16000},
      {{"BLMPOP", "2.5", "1", "a", "LEFT"}, true, 2500},
      {{"BZMPOP", "0", "1", "a", "MIN"}, true, -1},
      {{"BZPOPMIN", "a", "1e300"}, true, -1},
      {{"BZPOPMAX", "a", "-1"}, true, 0},
      {{"BLPOP", "a", "soon"}, true, 0},
      {{"BLPOP", "a", ""}, true, 0},
      {{"BLPOP", "a", "nan"}, true, 0},
      {{"WAIT", "1", "1500"}, true, 1500},
      {{"WAITAOF", "1", "1", "0"}, true, -1},
      {{"WAIT", "1", "soon"}, true, 0},
      {{"XREAD", "COUNT", "1", "STREAMS", "s", "0"}, false, 0},
      {{"XREAD", "BLOCK", "1500", "STREAMS", "s", "$"}, true, 1500},
      {{"XREAD", "count", "1", "block", "0", "STREAMS", "s", "$"}, true, -1},
      {{"XREAD", "BLOCK", "soon", "STREAMS", "s", "$"}, true, 0},
      {{"XREAD", "STREAMS", "BLOCK", "0"}, false, 0},
      {{"XREADGROUP", "GROUP", "block", "streams", "NOACK", "BLOCK", "5", "STREAMS", "s", ">"},
       true,
       5},
      {{"XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"}, false, 0},
      {{"XREADGROUP", "GROUP", "g", "c", "CLAIM", "100", "BLOCK", "0", "STREAMS", "s", ">"},
       true,
       -1},
      {{"XREADGROUP", "GROUP", "g", "c", "CLAIM", "100", "STREAMS", "block", "0"}, false, 0},
      {{"XREAD", "NEW", "BLOCK", "7", "STREAMS", "s", "$"}, true, 7},
      {{"XREAD", "NEW", "count", "BLOCK", "7", "STREAMS", "s", "$"}, true, 7},
      {{"XREAD", "NEW", "streams", "BLOCK", "0", "STREAMS", "s", "$"}, true, -1},
      {{"XREAD", "NEW", "block", "BLOCK", "7", "STREAMS", "block", "3"}, true, 7},
      {{"XREAD", "BLOCK", "7", "NEW", "1", "STREAMS", "s", "$"}, true, 7},
      {{"XREAD", "NEW", "1", "STREAMS", "s", "$"}, false, 0},
  };
  for (const Case& one : cases) {
    const Waiting found = waiting_of(*resolve(one.args).command, one.args);
    std::string text;
    for (const std::string_view word : one.args) {
      text.append(word).append(" ");
    }
    EXPECT_EQ(found.is_possible, one.is_possible) << text;
    if (one.is_possible) {
      EXPECT_EQ(found.time_max ? found.time_max->count() : -1, one.milliseconds) << text;
    }
  }
}

TEST(Waiting, TheTimeCanBeReplaced) {
  const std::vector<std::string_view> pop = {"BLMPOP", "5", "1", "key", "LEFT"};
  const std::vector<std::string_view> read = {"XREAD", "BLOCK", "5", "STREAMS", "key", "$"};
  EXPECT_EQ(waiting_of(*find_command("blmpop"), pop).time_index, 1U);
  EXPECT_EQ(waiting_of(*find_command("xread"), read).time_index, 2U);
  EXPECT_EQ(waiting_time_text(*find_command("blmpop"), base::Millis(2030)), "2.030");
  EXPECT_EQ(waiting_time_text(*find_command("xread"), base::Millis(2030)), "2030");
}

TEST(Waiting, EveryCommandThatTheTableCallsBlockedCan) {
  int count = 0;
  for (const Command& command : all_commands()) {
    if (command.routing == Routing::Blocked) {
      ++count;
      const std::vector<std::string_view> args(8, "1");
      EXPECT_TRUE(waiting_of(command, args).is_possible) << command.name;
    }
  }
  EXPECT_EQ(count, 10);
}

}  // namespace
}  // namespace kvferry::redis::waiting_test
