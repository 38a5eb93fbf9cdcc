// Clients whose servers judge who they are: what is asked when, what waits for the answer, and what
// each answer changes.
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/unit/proxy/front/redis/resp_rig.h"

namespace kvferry::front::server_login_test {
namespace {

using test::Peer;

constexpr std::string_view kNoAuth = "-NOAUTH Authentication required.\r\n";
constexpr std::string_view kWrong =
    "-WRONGPASS invalid username-password pair or user is disabled.\r\n";

/// Says to each question what the test wants, and gives each user a target of its own.
class FakeLogins final : public call::RedisLogins {
 public:
  class Login final : public call::RedisLogin {
   public:
    call::Target& target() override { return requests; }
    HeldRedisTarget requests;
  };

  void authenticate(call::Call& call, std::string_view user, std::string_view password) override {
    answer(call, std::string(user) + "/" + std::string(password));
  }
  void judge_nobody(call::Call& call) override { answer(call, "nobody"); }
  call::RedisLoginPtr open(std::string_view user, std::string_view password) override {
    return login(std::string(user) + "/" + std::string(password));
  }

  std::shared_ptr<Login> login(const std::string& name) {
    std::shared_ptr<Login>& login = logins[name];
    if (login == nullptr) {
      login = std::make_shared<Login>();
      login->requests.instant_reply = "$" + std::to_string(name.size()) + "\r\n" + name + "\r\n";
    }
    return login;
  }
  void answer(call::Call& call, const std::string& question) {
    questions.push_back(question);
    if (holds) {
      held.push_back(&call);
    } else {
      const std::string& text = words.contains(question) ? words[question] : wrong;
      call::answer(call, text, memcache::ReplyCode::Ok);
    }
  }

  std::map<std::string, std::string> words;  // What is said to whom.
  std::string wrong{kWrong};                 // To all others.
  std::vector<std::string> questions;
  std::map<std::string, std::shared_ptr<Login>> logins;
  std::vector<call::Call*> held;
  bool holds = false;
};

class ServerLoginTest : public RespRig {
 protected:
  ServerLoginTest() {
    options_.resp.passes_logins = true;
    host_.judges = &judges_;
    judges_.words = {{"nobody", "+PONG\r\n"}, {"ann/pw", "+OK\r\n"}, {"/pw", "+OK\r\n"}};
    renew();
  }

  void expect(Peer& client, std::initializer_list<std::string_view> words, std::string_view reply) {
    client.send(request(words));
    SCOPED_TRACE(*words.begin());
    expect_client(client, reply);
  }

  FakeLogins judges_;
};

TEST_P(ServerLoginTest, EachUserHasATargetOfItsOwn) {
  Peer& client = connect();
  expect(client, {"GET", "a"}, "$1\r\n/\r\n");
  expect(client, {"AUTH", "ann", "no"}, kWrong);
  expect(client, {"GET", "a"}, "$1\r\n/\r\n");
  expect(client, {"AUTH", "ann", "pw"}, "+OK\r\n");
  expect(client, {"GET", "a"}, "$6\r\nann/pw\r\n");
  expect(client, {"ACL", "WHOAMI"}, "$3\r\nann\r\n");
  expect(client, {"AUTH", "pw"}, "+OK\r\n");
  expect(client, {"GET", "a"}, "$3\r\n/pw\r\n");
  expect(client, {"ACL", "WHOAMI"}, "$7\r\ndefault\r\n");
  expect(client, {"RESET"}, "+RESET\r\n");
  expect(client, {"GET", "a"}, "$1\r\n/\r\n");
  EXPECT_TRUE(redis_.held.empty()) << "the pool itself was asked";
}

TEST_P(ServerLoginTest, StrangersAreServedOnceTheyHaveLoggedIn) {
  judges_.words["nobody"] = kNoAuth;
  Peer& client = connect();
  expect(client, {"GET", "a"}, kNoAuth);
  expect(client, {"CLIENT", "LIST"}, kNoAuth);
  client.send(request({"HELLO", "3"}));
  ASSERT_TRUE(run_until([&] { return client.data.find("-NOAUTH HELLO must be") == 0; }));
  client.data.clear();
  client.send(request({"AUTH", "ann", "pw"}) + request({"GET", "a"}));
  expect_client(client, "+OK\r\n$6\r\nann/pw\r\n");
  EXPECT_EQ(judges_.questions, (std::vector<std::string>{"nobody", "ann/pw"}));
}

TEST_P(ServerLoginTest, RequestsWaitForTheAnswer) {
  judges_.holds = true;
  Peer& client = connect();
  client.send(request({"AUTH", "ann", "pw"}) + request({"GET", "a"}));
  ASSERT_TRUE(run_until([&] { return judges_.held.size() == 1; }));
  rig_.run_turns(3);
  EXPECT_EQ(judges_.questions, std::vector<std::string>{"nobody"});
  call::answer(*judges_.held[0], kNoAuth, memcache::ReplyCode::ServerError);
  ASSERT_TRUE(run_until([&] { return judges_.held.size() == 2; }));
  rig_.run_turns(3);
  EXPECT_TRUE(client.data.empty());
  call::answer(*judges_.held[1], "+OK\r\n", memcache::ReplyCode::Ok);
  expect_client(client, "+OK\r\n$6\r\nann/pw\r\n");
}

TEST_P(ServerLoginTest, HelloLogsInNamesAndChangesTheVersion) {
  judges_.words["nobody"] = kNoAuth;
  Peer& client = connect();
  expect(client, {"HELLO", "3", "AUTH", "ann", "no", "SETNAME", "x"}, kWrong);
  client.send(request({"HELLO", "3", "AUTH", "ann", "pw", "SETNAME", "x"}));
  ASSERT_TRUE(run_until([&] { return client.data.ends_with("$7\r\nmodules\r\n*0\r\n"); }));
  EXPECT_TRUE(client.data.starts_with("%7\r\n"));
  client.data.clear();
  expect(client, {"CLIENT", "GETNAME"}, "$1\r\nx\r\n");
  expect(client, {"GET", "a"}, "$6\r\nann/pw\r\n");
  EXPECT_EQ(judges_.login("ann/pw")->requests.held.back().version, resp::Version::Three);
}

TEST_P(ServerLoginTest, WithoutAServerTheClientHearsItAndIsClosed) {
  judges_.words["nobody"] = "-UNAVAIL kvferry: no usable backend\r\n";
  Peer& client = connect();
  client.send(request({"GET", "a"}) + request({"GET", "b"}));
  expect_client(client, "-UNAVAIL kvferry: no usable backend\r\n");
  expect_closed(client);
  host_.judges = nullptr;
  Peer& other = connect();
  other.send(request({"PING"}));
  expect_client(other, "-UNAVAIL kvferry: this pool no longer exists\r\n");
  expect_closed(other);
}

TEST_P(ServerLoginTest, WhatServersAllowIsForThemToSay) {
  set_user("default", {"off", "resetkeys", "-@all"});
  Peer& client = connect();
  expect(client, {"FLUSHALL"}, "$1\r\n/\r\n");
  expect(client, {"AUTH", "ann", "pw"}, "+OK\r\n");
  expect(client, {"EVAL", "return 1", "0"}, "$6\r\nann/pw\r\n");
  expect(client, {"ACL", "LIST"},
         "-ERR kvferry: the backends manage this pool's users; send ACL commands to them "
         "directly\r\n");
  expect(client, {"KVFERRY", "BACKEND", "b", "GET", "a"},
         "-ERR kvferry: not available with auth_mode: passthrough; connect to the backend "
         "directly\r\n");
}

TEST_P(ServerLoginTest, AGuesserWaits) {
  Peer& client = connect();
  for (int i = 0; i < 4; ++i) {
    expect(client, {"AUTH", "ann", "no"}, kWrong);
  }
  const auto begin = std::chrono::steady_clock::now();
  expect(client, {"AUTH", "ann", "no"}, kWrong);
  EXPECT_GE(std::chrono::steady_clock::now() - begin, std::chrono::milliseconds(90));
  EXPECT_EQ(stats().authentications_failed.get(), 5U);
  expect(client, {"AUTH", "ann", "pw"}, "+OK\r\n");
}

TEST_P(ServerLoginTest, AClientThatLeavesIsForgotten) {
  judges_.holds = true;
  Peer& client = connect();
  client.send(request({"GET", "a"}));
  ASSERT_TRUE(run_until([&] { return judges_.held.size() == 1; }));
  client.close();
  ASSERT_TRUE(run_until([&] { return stats().connections.get() == 1; }));
  rig_.run_turns(5);
  call::answer(*judges_.held[0], "+PONG\r\n", memcache::ReplyCode::Ok);
  EXPECT_TRUE(run_until([&] { return stats().connections.get() == 0; }));
}

INSTANTIATE_TEST_SUITE_P(Engines, ServerLoginTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::front::server_login_test
