#include "core/acl/user_registry.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::acl::user_registry_test {
namespace {

class UserRegistryTest : public testing::Test {
 protected:
  RuleError change(std::string_view name, const std::vector<std::string>& rules) {
    return registry_.change(name, rules, bad_rule_);
  }

  UserRegistry registry_;
  std::string bad_rule_;
};

TEST_F(UserRegistryTest, PublishesEachChange) {
  const auto before = registry_.users();
  const std::uint64_t generation = registry_.generation();
  EXPECT_NE(generation, 0U);
  ASSERT_EQ(change("bob", {"on", "+get"}), RuleError::None);
  EXPECT_GT(registry_.generation(), generation);
  EXPECT_EQ(before->find("bob"), nullptr) << "what was published stays as it was";
  ASSERT_EQ(change("bob", {"+set"}), RuleError::None);
  EXPECT_EQ(registry_.users()->find("bob")->rules_text(), "on resetchannels -@all +get +set");
}

TEST_F(UserRegistryTest, ChangesNothingWhenOneRuleIsBad) {
  ASSERT_EQ(change("bob", {"on"}), RuleError::None);
  const std::uint64_t generation = registry_.generation();
  EXPECT_EQ(change("bob", {"off", "+foo", "+get"}), RuleError::UnknownCommand);
  EXPECT_EQ(bad_rule_, "+foo");
  EXPECT_EQ(change("eve", {"foo"}), RuleError::Syntax);
  EXPECT_EQ(registry_.generation(), generation);
  EXPECT_TRUE(registry_.users()->find("bob")->is_on());
  EXPECT_EQ(registry_.users()->find("eve"), nullptr);
}

TEST_F(UserRegistryTest, CountsGoOnWhenRulesChange) {
  ASSERT_EQ(change("bob", {"on"}), RuleError::None);
  UserMeter& meter = registry_.users()->find("bob")->meter();
  ASSERT_EQ(change("bob", {"+get"}), RuleError::None);
  EXPECT_EQ(&registry_.users()->find("bob")->meter(), &meter);
  std::vector<ListProblem> problems;
  EXPECT_TRUE(registry_.replace(UserList::read("user bob on\nuser eve on\n", problems)));
  EXPECT_EQ(&registry_.users()->find("bob")->meter(), &meter);
  const auto before = registry_.users();  // Keeps the meter, so that its place is not taken again.
  EXPECT_EQ(registry_.remove({"bob", "nobody"}), 1U);
  ASSERT_EQ(change("bob", {"on"}), RuleError::None);
  EXPECT_NE(&registry_.users()->find("bob")->meter(), &meter) << "another user of this name";
}

TEST_F(UserRegistryTest, TellsWhetherChangesAreLost) {
  EXPECT_FALSE(registry_.replace(UserList()));
  ASSERT_EQ(change("bob", {"on"}), RuleError::None);
  EXPECT_TRUE(registry_.replace(UserList()));
  EXPECT_FALSE(registry_.replace(UserList()));
  EXPECT_EQ(registry_.users()->find("bob"), nullptr);
  EXPECT_EQ(registry_.remove({"nobody"}), 0U);
  EXPECT_FALSE(registry_.replace(UserList()));
}

}  // namespace
}  // namespace kvferry::acl::user_registry_test
