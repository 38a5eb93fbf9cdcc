#include "proxy/route/command_choice.h"

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::route::command_choice_test {
namespace {

std::optional<std::size_t> choose(std::initializer_list<std::string_view> words,
                                  std::string_view name) {
  CommandChoice choice;
  for (const std::string_view word : words) {
    EXPECT_TRUE(read_command_word(word).is_known()) << word;
    choice.add(word);
  }
  return choice.find(*redis::find_full_name(name));
}

TEST(CommandChoice, ANameWinsOverTheBeginningOfItAndThatOverCategories) {
  EXPECT_EQ(choose({"object|freq", "object", "@read"}, "object|freq"), 0U);
  EXPECT_EQ(choose({"object|freq", "object", "@read"}, "object|idletime"), 1U);
  EXPECT_EQ(choose({"object|freq", "object", "@read"}, "get"), 2U);
  EXPECT_EQ(choose({"object|freq", "object", "@read"}, "set"), std::nullopt);
}

TEST(CommandChoice, OfCategoriesTheLastOneWins) {
  EXPECT_EQ(choose({"@read", "@hash"}, "hget"), 1U);
  EXPECT_EQ(choose({"@hash", "@read"}, "hget"), 1U);
  EXPECT_EQ(choose({"@hash", "@read"}, "hset"), 0U);
}

TEST(CommandChoice, ATransactionIsAWrite) {
  EXPECT_EQ(choose({"@read", "@write"}, "exec"), 1U);
  EXPECT_EQ(choose({"@transaction", "@read"}, "exec"), 0U);
  EXPECT_EQ(choose({"@write", "exec"}, "exec"), 1U);
}

TEST(CommandChoice, UnknownWordsAreTold) {
  EXPECT_FALSE(read_command_word("@nonsense").is_known());
  EXPECT_FALSE(read_command_word("json.set").is_known());
  EXPECT_FALSE(read_command_word("").is_known());
}

}  // namespace
}  // namespace kvferry::route::command_choice_test
