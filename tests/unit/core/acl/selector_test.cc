#include "core/acl/selector.h"

#include <string>

#include <gtest/gtest.h>

#include "core/base/text.h"
#include "tests/unit/core/acl/rules.h"

namespace kvferry::acl::selector_test {
namespace {

using test::check;
using test::user_of;

std::string text_of(std::string_view rules) {
  Selector selector;
  for (const std::string_view rule : base::split_words(rules)) {
    EXPECT_EQ(selector.apply(rule), RuleError::None) << rule;
  }
  std::string text;
  selector.append_to(text);
  return text;
}

TEST(Selector, ShowsPatternsAsAServer) {
  constexpr std::string_view kRows[][2] = {
      {"~", "~ resetchannels -@all"},
      {"%R~a %W~a", "~a resetchannels -@all"},
      {"%R~a %RW~a %r~b %w~c %rw~d %WR~e", "~a %R~b %W~c ~d ~e resetchannels -@all"},
      {"%R", "%R~ resetchannels -@all"},
      {"%RW~*", "~* resetchannels -@all"},
      {"%R~* %W~*", "~* resetchannels -@all"},
      {"%R~* allkeys", "~* resetchannels -@all"},
      {"~a ~a ~b resetkeys ~c", "~c resetchannels -@all"},
      {"&a &a &b", "resetchannels &a &b -@all"},
      {"&a &*", "&* -@all"},
      {"AllChannels ResetChannels &", "resetchannels & -@all"},
      {"allcommands AllKeys allchannels", "~* &* +@all"},
      {"allcommands nocommands", "resetchannels -@all"},
  };
  for (const auto& [rules, text] : kRows) {
    EXPECT_EQ(text_of(rules), text) << rules;
  }
}

TEST(Selector, RefusesPatternsThatHaveNoEffectOrMakeNoSense) {
  constexpr std::pair<std::string_view, RuleError> kRows[] = {
      {"", RuleError::Syntax},
      {"foo", RuleError::Syntax},
      {"%~a", RuleError::Syntax},
      {"%", RuleError::Syntax},
      {"%RR~a", RuleError::Syntax},
      {"%X~a", RuleError::Syntax},
      {"%R&a", RuleError::Syntax},
      {"~a b", RuleError::KeysAfterAll},
      {"%R~*", RuleError::KeysAfterAll},
      {"~x", RuleError::KeysAfterAll},
      {"&x", RuleError::ChannelsAfterAll},
      {"on", RuleError::Syntax},
      {"~*", RuleError::None},
      {"&*", RuleError::None},
  };
  for (const auto& [rule, error] : kRows) {
    Selector selector = Selector::everything();
    EXPECT_EQ(selector.apply(rule), error) << rule;
    EXPECT_EQ(selector, Selector::everything()) << rule;
  }
  Selector selector;
  EXPECT_EQ(selector.apply("~a b"), RuleError::Syntax);
  EXPECT_EQ(selector.apply("&a\tb"), RuleError::Syntax);
}

TEST(Selector, TellsReadingFromWriting) {
  const User reader = user_of("+@all %R~r* %W~w* ~b*");
  for (const std::string_view allowed :
       {"get r1", "set w1 x", "set b1 x get", "get b1", "type r1", "exists w1", "strlen r1",
        "lpush w1 x", "sunionstore w1 r1 b1", "copy r1 w1", "del w1"}) {
    EXPECT_FALSE(check(reader, allowed)) << allowed;
  }
  for (const std::string_view denied :
       {"get w1", "set r1 x", "set w1 x get", "set r1 x get", "type x", "exists x", "mget r1 w1",
        "sunionstore r1 r2", "copy w1 r1", "del r1", "getdel w1", "getdel r1"}) {
    EXPECT_EQ(check(reader, denied).kind, Denial::Kind::Key) << denied;
  }
  EXPECT_EQ(check(reader, "mget r1 r2 x").argument, 3U);
}

TEST(Selector, FindsKeysWhereverTheyStand) {
  const User user = user_of("+@all ~a*");
  EXPECT_FALSE(check(user, "eval x 2 a1 a2 b"));
  EXPECT_EQ(check(user, "eval x 2 a1 b").argument, 4U);
  EXPECT_EQ(check(user, "xread count 1 streams a1 b 0 0").argument, 5U);
  EXPECT_EQ(check(user, "object encoding b").argument, 2U);
  EXPECT_FALSE(check(user, "ping"));
  EXPECT_FALSE(check(user, "eval x many b")) << "the server says what is wrong with it";
}

TEST(Selector, ChecksChannels) {
  const User user = user_of("+@all &news.* &x");
  for (const std::string_view allowed :
       {"publish news.a m", "subscribe x news.b", "psubscribe news.* x", "unsubscribe other",
        "spublish x m", "pubsub channels other*"}) {
    EXPECT_FALSE(check(user, allowed)) << allowed;
  }
  EXPECT_EQ(check(user, "publish y m"), (Denial{.kind = Denial::Kind::Channel, .argument = 1}));
  EXPECT_EQ(check(user, "subscribe x y"), (Denial{.kind = Denial::Kind::Channel, .argument = 2}));
  EXPECT_EQ(check(user, "psubscribe news.a").kind, Denial::Kind::Channel)
      << "a pattern must be one of the rules";
  EXPECT_EQ(check(user, "ssubscribe y").kind, Denial::Kind::Channel);
  EXPECT_TRUE(user.may_use_channel("news.z", false));
  EXPECT_FALSE(user.may_use_channel("news.z", true));
}

TEST(Selector, LetsUnknownCommandsPassWhereAllKeysMayBeUsed) {
  EXPECT_FALSE(check(user_of("+@all ~*"), "json.get b"));
  EXPECT_EQ(check(user_of("+@all ~a*"), "json.get a1").kind, Denial::Kind::Command)
      << "nobody knows where its keys are";
  EXPECT_FALSE(check(user_of("+json.get ~a*"), "json.get a1"));
  EXPECT_EQ(check(user_of("+json.get ~a*"), "json.get b").kind, Denial::Kind::Key);
}

TEST(Selector, LetsEverybodyLogIn) {
  const User nobody = user_of("");
  for (const std::string_view request : {"auth a b", "hello 3", "quit", "reset"}) {
    EXPECT_FALSE(check(nobody, request)) << request;
  }
  EXPECT_EQ(check(nobody, "ping").kind, Denial::Kind::Command);
}

}  // namespace
}  // namespace kvferry::acl::selector_test
