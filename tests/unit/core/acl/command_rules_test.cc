// That random rules are summed up as a server does it is tested by
// tests/system/redis_proxy/test_redis_users.py.
#include "core/acl/command_rules.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/acl/rule_words.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::acl::command_rules_test {
namespace {

/// The text of the rules that `line` makes, all of which are good.
std::string sum_of(std::string_view line) {
  CommandRules rules;
  for (const std::string_view rule : base::split_words(line)) {
    EXPECT_EQ(rules.apply(rule), RuleError::None) << rule;
  }
  std::string text;
  rules.append_to(text);
  return text;
}

bool allows(std::string_view line, std::string_view request) {
  CommandRules rules;
  for (const std::string_view rule : base::split_words(line)) {
    EXPECT_EQ(rules.apply(rule), RuleError::None) << rule;
  }
  const std::vector<std::string_view> args = base::split_words(request);
  return rules.has(*redis::resolve(args).command, args);
}

// Left: rules; right: what redis-server 7.0 makes of them.
TEST(CommandRules, AreSummedUpAsByAServer) {
  constexpr std::string_view kRows[][2] = {
      {"", "-@all"},
      {"+get +set -@write", "-@all +get"},
      {"+@read +@string -get +get", "-@all +@read +@string"},
      {"+client", "-@all +client"},
      {"+client|id", "-@all +client|id"},
      {"+client -client|id", "-@all +client -client|id"},
      {"+@all -@all +get", "-@all +get"},
      {"+@all -@dangerous", "+@all -@dangerous"},
      {"+@all -flushall -client|kill +flushall", "+@all -client|kill"},
      {"+config +config|get", "-@all +config"},
      {"+@admin +acl|whoami", "-@all +@admin +acl|whoami"},
      {"+GET +@READ", "-@all +@read"},
      {"+@all +get", "+@all"},
      {"+@all -client +client|id", "+@all -client +client|id"},
      {"+select|0 +select|1 +select|0", "-@all +select|0 +select|1"},
      {"+select|0 +select", "-@all +select"},
      {"+select +select|0 -select", "-@all"},
      {"+get|a +get|A", "-@all +get|a"},
      {"+get|a +@string -@string", "-@all"},
      {"+@connection", "-@all +@connection"},
      {"+@all -@connection", "+@all -@connection"},
  };
  for (const auto& [rules, sum] : kRows) {
    EXPECT_EQ(sum_of(rules), sum) << rules;
  }
}

TEST(CommandRules, OfASumHaveTheSameEffect) {
  for (const std::string_view rules :
       {"+@all -@write +set", "+@hash +@list -llen", "+client|id +select|3 +x.y", "+@all -x.y",
        "+@fast -@read +@admin -config|set +eval"}) {
    const std::string sum = sum_of(rules);
    EXPECT_EQ(sum_of(sum), sum) << rules;
    for (const redis::Command& command : redis::all_commands()) {
      std::string request(command.name);
      request.replace(std::min(request.find('|'), request.size()), 1, " ");
      EXPECT_EQ(allows(sum, request), allows(rules, request)) << rules << ": " << request;
    }
  }
}

TEST(CommandRules, KeepTheCategoriesOfRedis8) {
  EXPECT_EQ(sum_of("+@array -arset +VADD"), "-@all +@array -arset +vadd");
  EXPECT_EQ(sum_of("+@all -@json"), "+@all -@json");
  EXPECT_TRUE(allows("+@array", "arget k 1"));
  EXPECT_FALSE(allows("+@all -@write", "vadd k"));
  EXPECT_FALSE(allows("+@all -@json", "json.set k")) << "its module is not known yet";
  EXPECT_TRUE(allows("+@all -@json +json.get", "json.get k"));
}

TEST(CommandRules, RefuseWhatIsNoCommand) {
  constexpr std::pair<std::string_view, RuleError> kRows[] = {
      {"+foo", RuleError::UnknownCommand},
      {"-foo", RuleError::UnknownCommand},
      {"+@foo", RuleError::UnknownCommand},
      {"+", RuleError::UnknownCommand},
      {"-", RuleError::UnknownCommand},
      {"+@", RuleError::UnknownCommand},
      {"+|id", RuleError::UnknownCommand},
      {"-select|0", RuleError::UnknownCommand},
      {"+client|nosuch", RuleError::UnknownCommand},
      {"+select|0|1", RuleError::UnknownCommand},
      {"+client|", RuleError::Syntax},
      {"+client|id|x", RuleError::FirstArgumentOfSubcommand},
  };
  for (const auto& [rule, error] : kRows) {
    CommandRules rules;
    ASSERT_EQ(rules.apply("+get"), RuleError::None);
    EXPECT_EQ(rules.apply(rule), error) << rule;
    std::string text;
    rules.append_to(text);
    EXPECT_EQ(text, "-@all +get") << "nothing has changed after " << rule;
  }
}

TEST(CommandRules, AllowACommandWithOneFirstArgument) {
  EXPECT_TRUE(allows("+select|1", "select 1"));
  EXPECT_TRUE(allows("+get|a", "GET A"));
  EXPECT_FALSE(allows("+select|1", "select 0"));
  EXPECT_FALSE(allows("+select|1", "select"));
}

TEST(CommandRules, LookAtTheCategoriesOfCommandsThatServersHaveTold) {
  const redis::Command reader{.name = "json.get",
                              .id = redis::unknown_command().id,
                              .categories = redis::category_bit("read")};
  const auto has = [](std::string_view line, const redis::Command& command) {
    CommandRules rules;
    for (const std::string_view rule : base::split_words(line)) {
      EXPECT_EQ(rules.apply(rule), RuleError::None) << rule;
    }
    return rules.has(command, std::vector<std::string_view>{"json.get", "k"});
  };
  EXPECT_TRUE(has("+@all", reader));
  EXPECT_TRUE(has("+@read", reader));
  EXPECT_TRUE(has("+@all -@write", reader));
  EXPECT_FALSE(has("+@write", reader));
  EXPECT_FALSE(has("+@all -@read", reader));
  EXPECT_TRUE(has("+@all -@read +@read", reader));
  EXPECT_FALSE(has("+@all -@write", redis::unknown_command())) << "it may write";
  EXPECT_FALSE(has("+@write", redis::unknown_command())) << "nobody knows whether it is one";
}

TEST(CommandRules, KnowCommandsOfModulesByTheDotInTheirNames) {
  EXPECT_TRUE(allows("+@all", "json.get k"));
  EXPECT_FALSE(allows("+@all -json.get", "JSON.GET k"));
  EXPECT_TRUE(allows("+JSON.GET", "json.get k"));
  EXPECT_FALSE(allows("+json.get", "json.set k"));
  EXPECT_FALSE(allows("+@read", "json.get k"));
  EXPECT_EQ(sum_of("+JSON.Get -json.set"), "-@all +json.get -json.set");
  CommandRules rules;
  ASSERT_EQ(rules.apply("+@all"), RuleError::None);
  EXPECT_TRUE(rules.has_all());
  ASSERT_EQ(rules.apply("-json.set"), RuleError::None);
  EXPECT_FALSE(rules.has_all());
  ASSERT_EQ(rules.apply("+json.set"), RuleError::None);
  EXPECT_TRUE(rules.has_all());
}

}  // namespace
}  // namespace kvferry::acl::command_rules_test
