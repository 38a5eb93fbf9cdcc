#include "ring/stores/command_reach.h"

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "ring/stores/resp_text.h"

namespace kvferry::convergence::command_reach_test {
namespace {

std::string command_of(std::initializer_list<std::string_view> words) {
  std::string bytes;
  append_command(bytes, words);
  return bytes;
}

TEST(CommandReach, AReadOfNamedKeysIsToldFromOneThatMaySeeOthers) {
  for (const std::string_view name :
       {"GET", "mget", "HGETALL", "SINTER", "EXISTS", "XREAD", "TTL"}) {
    EXPECT_TRUE(reads_only_named_keys(command_of({name, "key"}), true)) << name;
  }
  for (const std::string_view name :
       {"EVAL_RO", "EVALSHA_RO", "EVAL", "FCALL_RO", "SORT", "SORT_RO", "PING", "DBSIZE", "KEYS",
        "RANDOMKEY", "MODULE.READ"}) {
    EXPECT_FALSE(reads_only_named_keys(command_of({name, "key"}), true)) << name;
  }
}

TEST(CommandReach, MemcachedReadsNameTheirKeysButTheEnginesPingDoesNot) {
  EXPECT_TRUE(reads_only_named_keys("gets a b\r\n", false));
  EXPECT_TRUE(reads_only_named_keys("mg a v\r\n", false));
  EXPECT_FALSE(reads_only_named_keys(command_of({"PING"}), false));
}

TEST(CommandReach, TheAddedElementsAreNeverTooFew) {
  EXPECT_EQ(elements_added_by(command_of({"rpush", "key", "a", "b"})), 2);
  EXPECT_EQ(elements_added_by(command_of({"ZADD", "key", "1", "a"})), 1);
  EXPECT_EQ(elements_added_by(command_of({"LTRIM", "key", "0", "1"})), 0);
  EXPECT_EQ(elements_added_by(command_of({"LMPOP", "1", "key", "LEFT", "COUNT", "9"})), -1);
  EXPECT_EQ(elements_added_by(command_of({"RENAME", "other", "key"})), std::nullopt);
  EXPECT_EQ(elements_added_by(command_of({"LPUSH"})), std::nullopt);
  EXPECT_EQ(elements_added_by(""), std::nullopt);
}

TEST(CommandReach, ExpiryTimesAndRemovalsAddNoElement) {
  for (const std::string_view name : {"PEXPIREAT", "XDEL", "XACKDEL", "LSET", "ZREMRANGEBYSCORE"}) {
    EXPECT_EQ(elements_added_by(command_of({name, "key", "1", "2"})), 0) << name;
  }
  EXPECT_EQ(elements_added_by(command_of({"UNLINK", "key"})), -1);
}

TEST(CommandReach, OnlyMovingOrDestroyingAGroupConcernsItsReaders) {
  for (const std::string_view action : {"CREATE", "createconsumer", "DELCONSUMER"}) {
    EXPECT_EQ(elements_added_by(command_of({"XGROUP", action, "key", "g", "0"})), 0) << action;
  }
  for (const std::string_view action : {"SETID", "DESTROY"}) {
    EXPECT_EQ(elements_added_by(command_of({"XGROUP", action, "key", "g"})), std::nullopt);
  }
}

}  // namespace
}  // namespace kvferry::convergence::command_reach_test
