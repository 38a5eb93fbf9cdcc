// Users of Redis clients: logins, what they may run, what becomes of them when rules change.
#include <chrono>

#include "tests/unit/proxy/front/redis/resp_rig.h"

namespace kvferry::front::resp_users_test {
namespace {

using test::Peer;

constexpr std::string_view kNoAuth = "-NOAUTH Authentication required.\r\n";
constexpr std::string_view kWrong =
    "-WRONGPASS invalid username-password pair or user is disabled.\r\n";
constexpr std::string_view kNoKey =
    "-NOPERM this user has no permissions to access one of the keys used as arguments\r\n";

std::string no_command(std::string_view name) {
  return std::string("-NOPERM this user has no permissions to run the '")
      .append(name)
      .append("' command\r\n");
}

class RespUsersTest : public RespRig {
 protected:
  RespUsersTest() { redis_.instant_reply = "+OK\r\n"; }

  void expect(Peer& client, std::initializer_list<std::string_view> words, std::string_view reply) {
    client.send(request(words));
    SCOPED_TRACE(*words.begin());
    expect_client(client, reply);
  }
};

TEST_P(RespUsersTest, ServesUsersByTheirRules) {
  set_user("bob", {"on", ">pw", "~a*", "+@read", "+set", "&ch"});
  Peer& client = connect();
  expect(client, {"AUTH", "bob", "no"}, kWrong);
  expect(client, {"AUTH", "bob", "pw"}, "+OK\r\n");
  expect(client, {"GET", "a1"}, "+OK\r\n");
  expect(client, {"GET", "b"}, kNoKey);
  expect(client, {"MGET", "a1", "b"}, kNoKey);
  expect(client, {"DEL", "a1"}, no_command("del"));
  expect(client, {"PING"}, no_command("ping"));
  expect(client, {"CLIENT", "ID"}, no_command("client|id"));
  expect(client, {"JSON.GET", "a1"}, no_command("JSON.GET"));
  EXPECT_EQ(redis_.held.size(), 1U);
  EXPECT_EQ(stats().denials.get(), 6U);
  expect(client, {"RESET"}, "+RESET\r\n");
  expect(client, {"DEL", "a1"}, "+OK\r\n");
}

TEST_P(RespUsersTest, NewRulesHoldForTheNextRequest) {
  set_user("bob", {"on", "nopass", "~*", "+@all"});
  Peer& client = connect();
  expect(client, {"AUTH", "bob", ""}, "+OK\r\n");
  expect(client, {"GET", "a"}, "+OK\r\n");
  set_user("bob", {"-get"});
  expect(client, {"GET", "a"}, no_command("get"));
  set_user("bob", {"+get", "off"});
  expect(client, {"GET", "a"}, "+OK\r\n");
  Peer& other = connect();
  expect(other, {"AUTH", "bob", ""}, kWrong);
}

TEST_P(RespUsersTest, ADeletedUserIsGoneAndSoAreItsClients) {
  set_user("bob", {"on", "nopass", "+@all", "~*"});
  Peer& first = connect();
  Peer& second = connect();
  Peer& admin = connect();
  expect(first, {"AUTH", "bob", ""}, "+OK\r\n");
  expect(second, {"AUTH", "bob", ""}, "+OK\r\n");
  expect(admin, {"ACL", "DELUSER", "bob"}, ":1\r\n");
  expect_closed(first);
  expect_closed(second);
  expect(admin, {"PING"}, "+PONG\r\n");
  set_user("bob", {"on", "nopass", "+@all", "~*"});
  Peer& own = connect();
  expect(own, {"AUTH", "bob", ""}, "+OK\r\n");
  own.send(request({"ACL", "DELUSER", "bob"}) + request({"PING"}));
  expect_client(own, ":1\r\n");
  expect_closed(own);
  set_user("bob", {"on", "nopass", "+@all", "~*"});
  Peer& last = connect();
  expect(last, {"AUTH", "bob", ""}, "+OK\r\n");
  users_.replace(acl::UserList());
  last.send(request({"PING"}));
  expect_closed(last);
  EXPECT_EQ(last.data, "");
}

TEST_P(RespUsersTest, DenialsFailTransactions) {
  set_user("bob", {"on", "nopass", "~a*", "+@all"});
  Peer& client = connect();
  expect(client, {"AUTH", "bob", ""}, "+OK\r\n");
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}) + request({"SET", "b", "1"}) +
              request({"EXEC"}));
  expect_client(client, "+OK\r\n+QUEUED\r\n" + std::string(kNoKey) +
                            "-EXECABORT Transaction discarded because of previous errors.\r\n");
  expect(client, {"MULTI"}, "+OK\r\n");
  expect(client, {"SET", "a", "1"}, "+QUEUED\r\n");
  set_user("bob", {"-set"});
  client.send(request({"EXEC"}));
  ASSERT_TRUE(run_until([&] { return client.data.ends_with("\r\n"); }));
  EXPECT_TRUE(client.data.starts_with("-EXECABORT Transaction discarded because of: NOPERM ACLs"))
      << client.data;
  client.data.clear();
  set_user("bob", {"-exec"});
  expect(client, {"MULTI"}, "+OK\r\n");
  expect(client, {"EXEC"},
         "-EXECABORT Transaction discarded because of: " + no_command("exec").substr(1));
  EXPECT_EQ(redis_.held.size(), 0U);
}

TEST_P(RespUsersTest, ALongValueIsPassedOnOnlyWhereItMayBeWritten) {
  const std::string value(200'000, 'v');
  redis_.instant_reply.clear();
  set_user("bob", {"on", "nopass", "~a*", "%W~w*", "+set", "+ping"});
  Peer& client = connect();
  expect(client, {"AUTH", "bob", ""}, "+OK\r\n");
  client.send(request({"SET", "b", value}) + request({"PING"}));
  expect_client(client, std::string(kNoKey) + "+PONG\r\n");
  client.send(request({"SET", "a", value}));
  ASSERT_TRUE(wait_for_redis(1));
  ASSERT_TRUE(run_until([&] { return redis_.held[0].is_whole; }));
  redis_.reply(0, "+OK\r\n");
  expect_client(client, "+OK\r\n");
  // Whether SET reads is known at its end.
  client.send(request({"SET", "w", value}));
  ASSERT_TRUE(wait_for_redis(2));
  EXPECT_EQ(redis_.held[1].bytes, request({"SET", "w", value}));
  redis_.reply(1, "+OK\r\n");
  expect_client(client, "+OK\r\n");
  client.send(request({"SET", "w", value, "GET"}));
  expect_client(client, kNoKey);
}

TEST_P(RespUsersTest, TheListenersOwnPasswordIsThatOfTheDefaultUser) {
  options_.resp.password = acl::PasswordHash::of("secret");
  set_user("bob", {"on", ">pw", "~*", "+@all"});
  configure();
  Peer& client = connect();
  expect(client, {"GET", "a"}, kNoAuth);
  expect(client, {"AUTH", "bob", "pw"}, "+OK\r\n");
  expect(client, {"RESET"}, "+RESET\r\n");
  expect(client, {"GET", "a"}, kNoAuth);
  expect(client, {"AUTH", "secret"}, "+OK\r\n");
  set_user("default", {"off"});
  Peer& other = connect();
  expect(other, {"AUTH", "secret"}, kWrong);
}

TEST_P(RespUsersTest, GuessesAreAnsweredSlowlyFromTheFifthOn) {
  Peer& client = connect();
  const auto time_of_guess = [&] {
    const auto before = std::chrono::steady_clock::now();
    client.send(request({"AUTH", "bob", "guess"}) + request({"PING"}));
    expect_client(client, std::string(kWrong) + "+PONG\r\n");
    return std::chrono::steady_clock::now() - before;
  };
  for (int i = 0; i < 4; ++i) {
    time_of_guess();
  }
  EXPECT_GE(time_of_guess(), base::Millis(100));
  EXPECT_GE(time_of_guess(), base::Millis(100));
  EXPECT_EQ(stats().authentications_failed.get(), 6U);
  set_user("bob", {"on", ">pw"});
  client.send(request({"AUTH", "bob", "pw"}));
  expect_client(client, "+OK\r\n");
}

TEST_P(RespUsersTest, ClosesThoseWhoDoNotLogInInTime) {
  options_.resp.password = acl::PasswordHash::of("secret");
  options_.resp.handshake_timeout = base::Millis(60);
  configure();
  Peer& known = connect();
  expect(known, {"AUTH", "secret"}, "+OK\r\n");
  Peer& silent = connect();
  Peer& chatty = connect();
  expect(chatty, {"GET", "a"}, kNoAuth);
  expect_closed(silent);
  expect_closed(chatty);
  expect(known, {"PING"}, "+PONG\r\n");
  EXPECT_EQ(stats().logins_late.get(), 2U);
}

TEST_P(RespUsersTest, LimitsClientsAndRequestsOfAUser) {
  set_user("bob", {"on", "nopass", "~*", "+@all", "max_clients=1", "rps=3"});
  Peer& client = connect();
  Peer& other = connect();
  expect(client, {"AUTH", "bob", ""}, "+OK\r\n");
  expect(other, {"AUTH", "bob", ""}, "-ERR max number of clients reached\r\n");
  client.send(request({"GET", "a"}) + request({"GET", "a"}) + request({"GET", "a"}) +
              request({"GET", "a"}));
  expect_client(client, "+OK\r\n+OK\r\n+OK\r\n-OVERLOAD kvferry: rate limit of user bob\r\n");
  client.stream.reset();
  ASSERT_TRUE(run_until([&] { return users_.users()->find("bob")->meter().clients() == 0; }));
  expect(other, {"AUTH", "bob", ""}, "+OK\r\n");
}

TEST_P(RespUsersTest, AListenerTakesCommandsAwayAndOpensThoseOfAdministrators) {
  set_user("default", {"role=write"});
  Peer& client = connect();
  expect(client, {"FLUSHALL"}, no_command("flushall"));
  expect(client, {"GET", "a"}, "+OK\r\n");
  acl::CommandRules denied;
  acl::CommandRules open;
  ASSERT_EQ(denied.apply("+get"), acl::RuleError::None);
  ASSERT_EQ(open.apply("+flushall"), acl::RuleError::None);
  options_.resp.limits =
      std::make_shared<CommandLimits>(CommandLimits{.denied = denied, .open = open});
  configure();
  expect(client, {"FLUSHALL"}, "+OK\r\n");
  expect(client, {"GET", "a"}, no_command("get"));
  expect(client, {"KEYS", "*"}, no_command("keys"));
  options_.resp.limits = nullptr;
  configure();
  expect(client, {"GET", "a"}, "+OK\r\n");
  set_user("default", {"role=admin"});
  expect(client, {"KEYS", "*"}, "+OK\r\n");
}

TEST_P(RespUsersTest, VersionThreeCanBeRefusedInTwoWays) {
  options_.resp.speaks_version_three = false;
  configure();
  Peer& client = connect();
  expect(client, {"HELLO", "3"}, "-NOPROTO unsupported protocol version\r\n");
  client.send(request({"HELLO", "2"}));
  ASSERT_TRUE(run_until([&] { return client.data.starts_with("*14\r\n"); }));
  client.data.clear();
  options_.resp.hello_refusal = HelloRefusal::UnknownCommand;
  configure();
  expect(client, {"HELLO", "3", "SETNAME", "x"},
         "-ERR unknown command 'HELLO', with args beginning with: '3' 'SETNAME' 'x' \r\n");
  expect(client, {"CLIENT", "GETNAME"}, "$-1\r\n");
}

TEST_P(RespUsersTest, RemembersWhatWasDenied) {
  set_user("bob", {"on", ">pw", "~a", "+get"});
  Peer& client = connect();
  expect(client, {"AUTH", "bob", "no"}, kWrong);
  expect(client, {"AUTH", "bob", "pw"}, "+OK\r\n");
  expect(client, {"GET", "b"}, kNoKey);
  expect(client, {"GET", "b"}, kNoKey);
  expect(client, {"SET", "a", "1"}, no_command("set"));
  const auto entries = users_.denials().list(10);
  ASSERT_EQ(entries.size(), 3U);
  EXPECT_EQ(entries[0].use.object, "set");
  EXPECT_EQ(entries[0].use.reason, "command");
  EXPECT_EQ(entries[1].use.object, "b");
  EXPECT_EQ(entries[1].count, 2U);
  EXPECT_EQ(entries[2].use.reason, "auth");
  EXPECT_EQ(entries[2].use.object, "AUTH");
  EXPECT_EQ(entries[2].use.user, "bob");
  EXPECT_NE(entries[0].use.client.find(" user=bob "), std::string::npos);
}

TEST_P(RespUsersTest, AsksControlForTheFileOfUsersAndWaitsForIt) {
  Peer& client = connect();
  client.send(request({"ACL", "LOAD"}) + request({"PING"}));
  // Nobody answers here, which is an answer too.
  expect_client(client, "-ERR kvferry: the process is shutting down\r\n+PONG\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, RespUsersTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::front::resp_users_test
