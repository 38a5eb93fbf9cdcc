#include "proxy/backend/greeting.h"

#include <memory>

#include <gtest/gtest.h>

namespace kvferry::backend::greeting_test {
namespace {

using resp::Version;
using Step = Greeting::Step;

TEST(Greeting, IsEmptyWhenThereIsNothingToSay) {
  EXPECT_TRUE(redis_greeting(RedisOptions{}, Version::Two, 0).empty());
  EXPECT_TRUE(redis_greeting(RedisOptions{}, Version::Two, 0).bytes().empty());
}

TEST(Greeting, AuthenticatesBeforeAllElse) {
  RedisOptions options;
  options.password = Password("s3 cret");
  const Greeting greeting = redis_greeting(options, Version::Three, 12);
  EXPECT_EQ(greeting.bytes(),
            "*2\r\n$4\r\nAUTH\r\n$7\r\ns3 cret\r\n"
            "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n"
            "*2\r\n$6\r\nSELECT\r\n$2\r\n12\r\n");
  ASSERT_EQ(greeting.step_count, 3);
  EXPECT_EQ(greeting.steps, (decltype(greeting.steps){Step::Auth, Step::Hello, Step::Select}));
  options.user = "bob";
  EXPECT_EQ(redis_greeting(options, Version::Two, 0).bytes(),
            "*3\r\n$4\r\nAUTH\r\n$3\r\nbob\r\n$7\r\ns3 cret\r\n");
}

TEST(Greeting, RefusalsAreAFixedList) {
  const struct {
    Step step;
    const char* line;
    std::string_view refusal;
  } table[] = {
      {Step::Auth, "+OK\r\n", ""},
      {Step::Auth, "-WRONGPASS invalid username-password pair or user is disabled.\r\n",
       "credentials rejected"},
      {Step::Auth, "-ERR Client sent AUTH, but no password is set\r\n", ""},
      {Step::Auth,
       "-ERR AUTH <password> called without any password configured for the default user.\r\n", ""},
      {Step::Auth, "-ERR invalid password\r\n", "credentials rejected"},
      {Step::Auth, "-ERR max number of clients reached\r\n", "connection rejected"},
      {Step::Select, "-DENIED Redis is running in protected mode\r\n", "connection rejected"},
      {Step::Hello, "%7\r\n", ""},
      {Step::Hello, "-ERR unknown command `HELLO`, with args beginning with: `3`, \r\n", ""},
      {Step::Hello, "-NOPROTO unsupported protocol version\r\n", ""},
      {Step::Hello, "-ERR oops\r\n", "protocol version rejected"},
      {Step::Hello, "-NOAUTH HELLO must be called ...\r\n", "credentials rejected"},
      {Step::Select, "+OK\r\n", ""},
      {Step::Select, "-ERR DB index is out of range\r\n", "database rejected"},
      {Step::Select, "-NOAUTH Authentication required.\r\n", "credentials rejected"},
      {Step::Ping, "+PONG\r\n", ""},
      {Step::Ping, "-LOADING Redis is loading the dataset in memory\r\n", "not ready"},
      {Step::Ping, "-MASTERDOWN Link with MASTER is down\r\n", "not ready"},
      {Step::Ping, "-NOPERM this user has no permissions to run the 'ping' command\r\n", ""},
      {Step::Ping, "-ERR max number of clients reached\r\n", "connection rejected"},
  };
  for (const auto& row : table) {
    EXPECT_EQ(refusal_text(greeting_refusal(row.step, row.line)), row.refusal) << row.line;
  }
}

TEST(Greeting, ProtectedModeRejectsTheConnectionInEveryWording) {
  for (const char* const line : {"-DENIED Redis is running in protected mode because\r\n",
                                 "-DENIED Running in protected mode because\r\n"}) {
    EXPECT_EQ(connection_refusal(line), GreetingRefusal::Connection) << line;
    EXPECT_EQ(greeting_refusal(Step::Auth, line), GreetingRefusal::Connection) << line;
  }
}

TEST(Greeting, AReplicaMustHaveCompletedASync) {
  const auto passes = [](const std::string& lines) {
    return greeting_refusal(Step::Replication, "$99\r\n# Replication\r\n" + lines + "\r\n") ==
           GreetingRefusal::None;
  };
  const std::string down =
      "role:slave\r\nmaster_link_status:down\r\nmaster_link_down_since_seconds:";
  EXPECT_TRUE(passes("role:slave\r\nmaster_link_status:up"));
  EXPECT_TRUE(passes(down + "0"));
  EXPECT_FALSE(passes(down + "-1"));
  EXPECT_FALSE(passes(down + "1700000000"));
  EXPECT_FALSE(passes(down + "3\r\nmaster_sync_in_progress:1"));
  EXPECT_FALSE(passes("role:master"));
  EXPECT_EQ(greeting_refusal(Step::Replication, "-NOPERM no info\r\n"), GreetingRefusal::None);
}

TEST(Greeting, TellsAMissingPermissionFromWrongCredentials) {
  EXPECT_EQ(greeting_refusal(Step::Select, "-NOPERM no select\r\n"), GreetingRefusal::Permission);
  EXPECT_EQ(greeting_refusal(Step::Auth, "-WRONGPASS no\r\n"), GreetingRefusal::Credentials);
}

TEST(Greeting, SendsTheCurrentContentOfAPasswordFileAndStaysEqual) {
  const auto cell = std::make_shared<PasswordCell>("old");
  RedisOptions options;
  options.password = Password(cell);
  const Greeting greeting = redis_greeting(options, Version::Two, 0);
  EXPECT_TRUE(cell->set("new"));
  EXPECT_EQ(greeting.bytes(), "*2\r\n$4\r\nAUTH\r\n$3\r\nnew\r\n");
  EXPECT_EQ(greeting, redis_greeting(options, Version::Two, 0));
}

TEST(Greeting, LogsInToMemcachedWithAnItemThatExpiresAtOnce) {
  RedisOptions options;
  options.user = "app";
  EXPECT_TRUE(memcached_greeting(options).empty());
  options.password = Password("pw");
  EXPECT_EQ(memcached_greeting(options).bytes(), "set kvferry:login 0 -1 6\r\napp pw\r\n");
  EXPECT_EQ(greeting_refusal(Step::MemcachedLogin, "STORED\r\n"), GreetingRefusal::None);
  EXPECT_EQ(greeting_refusal(Step::MemcachedLogin, "CLIENT_ERROR authentication failure\r\n"),
            GreetingRefusal::Credentials);
}

TEST(Greeting, OnlyASetWhoseValueBeginsWithAWordAndASpaceResemblesALogin) {
  EXPECT_TRUE(resembles_memcached_login("set k 0 0 6\r\napp pw\r\n"));
  EXPECT_TRUE(resembles_memcached_login(" set k 0 0 7\r\n app pw\r\n"));
  for (const std::string_view other : {"set k 0 0 3\r\napp\r\n", "set k 0 0 3\r\n\1 a\r\n",
                                       "add k 0 0 6\r\napp pw\r\n", "set k 0 0 0\r\n\r\n", ""}) {
    EXPECT_FALSE(resembles_memcached_login(other)) << other;
  }
}

}  // namespace
}  // namespace kvferry::backend::greeting_test
