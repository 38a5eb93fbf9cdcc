#include "core/acl/database_rules.h"

#include <gtest/gtest.h>

#include "core/base/text.h"
#include "tests/unit/core/acl/rules.h"

namespace kvferry::acl::database_rules_test {
namespace {

bool allows(std::string_view rules, std::uint32_t database, std::string_view request) {
  const std::vector<std::string_view> args = base::split_words(request);
  const redis::Command& command = *redis::resolve(args).command;
  redis::KeyPlaces keys;
  redis::find_keys(command, args, keys);
  return !test::user_of(rules).check(
      {.command = command, .args = args, .keys = keys, .database = database});
}

TEST(DatabaseRules, GuardTheSelectedDatabaseAndThoseInArguments) {
  constexpr std::string_view kRules = "~* &* +@all db=1,2";
  for (const std::string_view request : {"get k", "dbsize", "flushdb", "eval s 0", "watch k",
                                         "move k 2", "copy a b", "copy a db DB 2", "new.cmd k"}) {
    EXPECT_TRUE(allows(kRules, 1, request)) << request;
    EXPECT_FALSE(allows(kRules, 0, request)) << request;
  }
  for (const std::string_view request : {"ping", "select 1", "multi", "spublish c m", "info"}) {
    EXPECT_TRUE(allows(kRules, 0, request)) << request;
  }
  for (const std::string_view request :
       {"select 0", "select x", "move k 0", "copy a b db 2 db 0", "copy a b db", "flushall"}) {
    EXPECT_FALSE(allows(kRules, 1, request)) << request;
  }
}

TEST(DatabaseRules, BelongToOneSelector) {
  constexpr std::string_view kRules = "~* +get db=1 (~* +set db=2)";
  EXPECT_TRUE(allows(kRules, 1, "get k"));
  EXPECT_FALSE(allows(kRules, 1, "set k v"));
  EXPECT_TRUE(allows(kRules, 2, "set k v"));
  EXPECT_FALSE(allows("~a +sort db=1 (~* +sort db=2)", 1, "sort a by x*"));
}

TEST(DatabaseRules, TheLastRuleCounts) {
  EXPECT_EQ(test::user_of("db=1 DB=5,3,5").rules_text(), "off resetchannels db=3,5 -@all");
  EXPECT_EQ(test::user_of("db=1 resetdbs").rules_text(), "off resetchannels resetdbs -@all");
  EXPECT_EQ(test::user_of("db=1 AllDbs").rules_text(), "off resetchannels -@all");
  EXPECT_TRUE(test::user_of("~* &* alldbs +@all").has_everything());
  EXPECT_FALSE(test::user_of("~* &* db=0 +@all").has_everything());
}

TEST(DatabaseRules, AMalformedListChangesNothing) {
  for (const std::string_view rule : {"db=", "db=x", "db=1,", "db=,1", "db=-1", "db=2147483648"}) {
    DatabaseRules rules;
    EXPECT_EQ(rules.apply(rule), RuleError::Syntax) << rule;
    EXPECT_TRUE(rules.has_all()) << rule;
  }
}

}  // namespace
}  // namespace kvferry::acl::database_rules_test
