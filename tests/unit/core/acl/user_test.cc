#include "core/acl/user.h"

#include <string>

#include <gtest/gtest.h>

#include "tests/unit/core/acl/rules.h"

namespace kvferry::acl::user_test {
namespace {

using test::check;
using test::user_of;

constexpr std::string_view kHashOfPw =
    "#30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4";

TEST(User, IsShownAsByAServer) {
  const std::string hash(kHashOfPw);
  const std::string rows[][2] = {
      {"", "off resetchannels -@all"},
      {"reset", "off sanitize-payload resetchannels -@all"},
      {"ON nopass ALLKEYS", "on nopass ~* resetchannels -@all"},
      {">pw", "off " + hash + " resetchannels -@all"},
      {">pw >pw <pw", "off resetchannels -@all"},
      {">pw nopass", "off nopass resetchannels -@all"},
      {"nopass >pw", "off " + hash + " resetchannels -@all"},
      {"nopass resetpass", "off resetchannels -@all"},
      {"skip-sanitize-payload", "off skip-sanitize-payload resetchannels -@all"},
      {"(+get ~a) (+set ~b) (-@all %R~x &c)",
       "off resetchannels -@all (~a resetchannels -@all +get) (~b resetchannels -@all +set) "
       "(%R~x resetchannels &c -@all)"},
      {"()", "off resetchannels -@all (resetchannels -@all)"},
      {"(+get ~a) clearselectors", "off resetchannels -@all"},
      {"on role=read pool=a rps=5 max_clients=3",
       "on resetchannels -@all role=read pool=a rps=5 max_clients=3"},
      {"role=admin ROLE= rps=0 pool= rps= pool=x pool=", "off resetchannels -@all"},
      {"on >pw ~a +get (+set) role=read reset on", "on sanitize-payload resetchannels -@all"},
  };
  for (const auto& [rules, text] : rows) {
    const User user = user_of(rules);
    EXPECT_EQ(user.rules_text(), text) << rules;
    EXPECT_EQ(user_of(text), user) << text;
  }
  EXPECT_EQ(User::open_default().rules_text(), "on nopass ~* &* +@all");
}

TEST(User, RefusesWhatIsNoRuleAndStaysAsItWas) {
  constexpr std::pair<std::string_view, RuleError> kRows[] = {
      {"foo", RuleError::Syntax},
      {" ", RuleError::Syntax},
      {"on ", RuleError::Syntax},
      {"(+get", RuleError::Syntax},
      {"(on)", RuleError::Syntax},
      {"(>a)", RuleError::Syntax},
      {"((+get))", RuleError::Syntax},
      {"(~a) )", RuleError::Syntax},
      {"(+get ~a) (+set ~b)", RuleError::Syntax},
      {"(~* ~a)", RuleError::KeysAfterAll},
      {"(+foo)", RuleError::UnknownCommand},
      {"#abc", RuleError::BadHash},
      {"!x", RuleError::BadHash},
      {"<other", RuleError::NoSuchPassword},
      {"role=king", RuleError::BadRole},
      {"rps=-1", RuleError::BadNumber},
      {"rps=1x", RuleError::BadNumber},
      {"max_clients=1000000001", RuleError::BadNumber},
      {"pool=a b", RuleError::Syntax},
      {"color=red", RuleError::Syntax},
  };
  const User before = user_of("on >pw ~a +get (+set ~b) role=write");
  for (const auto& [rule, error] : kRows) {
    User user = before;
    EXPECT_EQ(user.apply(rule), error) << rule;
    EXPECT_EQ(user, before) << rule;
  }
}

TEST(User, AcceptsItsPasswords) {
  const auto accepts = [](std::string_view rules, std::string_view password) {
    return user_of(rules).accepts(PasswordHash::of(password));
  };
  EXPECT_TRUE(accepts("on >a >b", "a"));
  EXPECT_TRUE(accepts("on >a >b", "b"));
  EXPECT_FALSE(accepts("on >a >b", "c"));
  EXPECT_FALSE(accepts("off >a", "a"));
  EXPECT_TRUE(accepts("on nopass", "anything"));
  EXPECT_FALSE(accepts("off nopass", "anything"));
  EXPECT_FALSE(accepts("on", ""));
}

TEST(User, NeedsOneSetOfRulesThatAllowsAllOfARequest) {
  const User user = user_of("+get ~a (+set ~b) (+get +publish ~c &x)");
  EXPECT_FALSE(check(user, "get a"));
  EXPECT_FALSE(check(user, "get c"));
  EXPECT_FALSE(check(user, "set b 1"));
  EXPECT_FALSE(check(user, "publish x m"));
  EXPECT_EQ(check(user, "get b").kind, Denial::Kind::Key);
  EXPECT_EQ(check(user, "set a 1").kind, Denial::Kind::Key);
  EXPECT_EQ(check(user, "publish a m").kind, Denial::Kind::Channel);
  EXPECT_EQ(check(user, "del a").kind, Denial::Kind::Command);
}

TEST(User, ReadsOtherKeysWithSortOnlyWhereItMayReadAll) {
  for (const std::string_view rules : {"+sort ~a", "+sort ~a %W~*", "+sort ~a (%R~* +get)"}) {
    const User user = user_of(rules);
    EXPECT_EQ(check(user, "sort a by x*").kind, Denial::Kind::SortBy) << rules;
    EXPECT_EQ(check(user, "sort a get #").kind, Denial::Kind::SortGet) << rules;
    EXPECT_FALSE(check(user, "sort a by nosort")) << rules;
  }
  for (const std::string_view rules : {"+sort ~*", "+sort ~a %R~*", "+sort ~a (%R~* +sort)"}) {
    EXPECT_FALSE(check(user_of(rules), "sort a by x* get y*")) << rules;
  }
}

TEST(User, WithTheRoleReadChangesNothing) {
  const User user = user_of("allcommands allkeys allchannels role=read");
  EXPECT_FALSE(user.has_everything());
  for (const std::string_view allowed :
       {"get a", "eval_ro x 1 a", "ping", "subscribe c", "keys *"}) {
    EXPECT_FALSE(check(user, allowed)) << allowed;
  }
  for (const std::string_view denied :
       {"set a 1", "eval x 0", "fcall f 0", "publish c m", "flushall", "unknown a"}) {
    EXPECT_EQ(check(user, denied).kind, Denial::Kind::Command) << denied;
  }
  EXPECT_TRUE(user_of("allcommands allkeys allchannels role=write").has_everything());
}

}  // namespace
}  // namespace kvferry::acl::user_test
