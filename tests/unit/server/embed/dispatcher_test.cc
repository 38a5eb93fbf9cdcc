#include <cstddef>
#include <sys/un.h>
#include <sys/wait.h>

#include <gmock/gmock.h>

#include "tests/unit/server/embed/support.h"

namespace kvferry::test::dispatcher_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

/// With one worker, all clients share one connection to the dispatcher.
std::string pool_yaml(const std::string& keys) {
  return "kvferry: {workers: 1, drain_timeout: 100ms}\n"
         "app: {listen: '127.0.0.1:0', servers: [dispatcher+db], " +
         keys + "}\n";
}

class RedisDispatcher : public testing::Test {
 protected:
  Channel<std::string> replies_;
  std::shared_ptr<MapDispatcher> dispatcher_ = std::make_shared<MapDispatcher>();
  std::unique_ptr<Server> server_ = started(
      {.yaml = pool_yaml("protocol: redis, timeout: 60s"), .dispatchers = {{"db", dispatcher_}}});
  std::unique_ptr<Client> client_ = server_->connect("app", Protocol::Redis).value();
};

TEST_F(RedisDispatcher, AnswersAtOnce) {
  const std::string large(300'000, 'v');
  EXPECT_EQ(ask(*client_, {"SET", "k", large}), "+OK\r\n");
  EXPECT_TRUE(ask(*client_, {"GET", "k"}) == "$300000\r\n" + large + "\r\n");
  EXPECT_THAT(text_of(server_->statistics(StatisticsFormat::Json)), HasSubstr("dispatcher+db"));
}

TEST_F(RedisDispatcher, ServesClientsOfRespThree) {
  EXPECT_THAT(ask(*client_, {"HELLO", "3"}), StartsWith("%"));
  EXPECT_EQ(ask(*client_, {"GET", "raw:$-1\r\n"}), "_\r\n");
}

TEST_F(RedisDispatcher, AnswersLaterFromAnyThreadAndInAnyOrder) {
  client_->send({{"GET", "later"}}, into(replies_));
  client_->send({{"GET", "later"}}, into(replies_));
  const auto first = dispatcher_->held.take();
  const auto second = dispatcher_->held.take();
  std::thread([&] { EXPECT_TRUE(second->reply(":2\r\n")); }).join();
  EXPECT_TRUE(first->reply(":1\r\n"));
  EXPECT_TRUE(first->reply(":3\r\n")) << "a second answer is ignored";
  EXPECT_EQ(replies_.take(), ":1\r\n");
  EXPECT_EQ(replies_.take(), ":2\r\n");
  EXPECT_EQ(ask(*client_, {"SET", "k", "v"}), "+OK\r\n");
}

TEST_F(RedisDispatcher, AnswersWithAnErrorThatStaysOnOneLine) {
  EXPECT_EQ(ask(*client_, {"INCR", "k"}), "-ERR unknown command  +INCR\r\n");
}

TEST_F(RedisDispatcher, AMalformedReplyFailsOnlyItsOwnRequest) {
  const auto other = server_->connect("app", Protocol::Redis).value();
  EXPECT_EQ(ask(*other, {"SET", "k", "v"}), "+OK\r\n");
  for (const std::string bytes :
       {"", "OK", "+OK", "+a\r\n+b\r\n", "$5\r\nab\r\n", "*2\r\n:1\r\n", ">1\r\n:1\r\n"}) {
    client_->send({{"GET", "raw:" + bytes}}, into(replies_));
    EXPECT_EQ(dispatcher_->verdicts.take(), ErrorCode::InvalidInput) << bytes;
    EXPECT_EQ(ask(*other, {"GET", "k"}), "$1\r\nv\r\n");
    EXPECT_THAT(replies_.take(), HasSubstr("malformed"));
  }
}

TEST_F(RedisDispatcher, AnUnansweredRequestTimesOutAndALateAnswerIsHarmless) {
  EXPECT_EQ(ask(*client_, {"SET", "k", "v"}), "+OK\r\n");
  EXPECT_EQ(message_of(server_->reload(pool_yaml("protocol: redis, timeout: 200ms"))), "");
  EXPECT_THAT(ask(*client_, {"GET", "never"}), StartsWith("-"));
  EXPECT_THAT(ask(*client_, {"GET", "later"}), StartsWith("-"));
  EXPECT_TRUE(dispatcher_->held.take()->reply("+late\r\n"));
  EXPECT_TRUE(eventually([&] {
    const std::string reply = ask(*client_, {"GET", "k"});
    EXPECT_NE(reply, "+late\r\n");
    return reply == "$1\r\nv\r\n";
  }));
}

TEST_F(RedisDispatcher, AnAnswerAfterTheServerIsGoneIsHarmless) {
  client_->send({{"GET", "later"}}, into(replies_));
  const auto responder = dispatcher_->held.take();
  server_.reset();
  EXPECT_NE(replies_.take(), "+late\r\n");
  EXPECT_TRUE(responder->reply("+late\r\n"));
}

TEST_F(RedisDispatcher, StoppingWaitsForAnAnswerThatIsStillToCome) {
  std::string yaml = pool_yaml("protocol: redis, timeout: 60s");
  EXPECT_TRUE(server_->reload(yaml.replace(yaml.find("100ms"), 5, "60s")));
  client_->send({{"GET", "later"}}, into(replies_));
  const auto responder = dispatcher_->held.take();
  const std::jthread stopper([&] { EXPECT_TRUE(server_->stop()); });
  EXPECT_TRUE(eventually([&] { return !server_->connect("app", Protocol::Redis); }));
  EXPECT_TRUE(responder->reply("+in time\r\n"));
  EXPECT_EQ(replies_.take(), "+in time\r\n");
}

/// Returns 1 if the abstract socket `name` answers a PING, 0 if it closes, and 2 if it is absent.
int ping_abstract_socket(const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::size_t size =
      offsetof(sockaddr_un, sun_path) + 1 + name.copy(address.sun_path + 1, name.size());
  const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
  int outcome = 2;
  if (fd < 0) {
    return outcome;
  }
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), static_cast<socklen_t>(size)) == 0) {
    char byte = 0;
    outcome = send(fd, "PING\r\n", 6, MSG_NOSIGNAL) > 0 && recv(fd, &byte, 1, 0) == 1 ? 1 : 0;
  }
  close(fd);
  return outcome;
}

TEST_F(RedisDispatcher, IsClosedToOtherProcesses) {
  EXPECT_EQ(ask(*client_, {"SET", "k", "v"}), "+OK\r\n");
  const std::string json = text_of(server_->statistics(StatisticsFormat::Json));
  ASSERT_THAT(json, HasSubstr("\"@"));
  const std::size_t start = json.find("\"@") + 2;
  const std::string name = json.substr(start, json.find('"', start) - start);
  EXPECT_EQ(ping_abstract_socket(name), 1);
  const pid_t child = fork();
  if (child == 0) {
    _exit(ping_abstract_socket(name));
  }
  int status = -1;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST_F(RedisDispatcher, DestroyingAClientFailsItsOpenRequests) {
  client_->send({{"GET", "later"}}, into(replies_));
  const auto responder = dispatcher_->held.take();
  client_.reset();
  EXPECT_THAT(replies_.take(), HasSubstr("session has ended"));
}

TEST_F(RedisDispatcher, NeverSeesATransactionOrAnotherDatabase) {
  EXPECT_EQ(ask(*client_, {"MULTI"}), "+OK\r\n");
  EXPECT_EQ(ask(*client_, {"SET", "k", "v"}), "+QUEUED\r\n");
  EXPECT_THAT(ask(*client_, {"EXEC"}), StartsWith("-"));
  EXPECT_EQ(ask(*client_, {"SELECT", "1"}), "+OK\r\n");
  EXPECT_THAT(ask(*client_, {"SET", "k", "v"}), StartsWith("-"));
  EXPECT_EQ(dispatcher_->value_of("k"), "");
}

/// Stores one value. It answers a get of "bad" without the END line.
class OneValueDispatcher final : public Dispatcher {
 public:
  Protocol protocol() const override { return Protocol::Memcached; }
  void dispatch(const Request& request, std::shared_ptr<Responder> responder) override {
    const std::string& command = request.arguments[0];
    const std::string& key = request.arguments[1];
    std::string reply = command == "mg" ? "EN\r\n" : "STORED\r\n";
    if (command == "set") {
      value_ = request.data;
    } else if (command == "get") {
      reply = "VALUE " + key + " 0 " + std::to_string(value_.size()) + "\r\n" + value_ +
              (key == "bad" ? "\r\n" : "\r\nEND\r\n");
    }
    EXPECT_EQ(responder->reply(reply).has_value(), key != "bad");
  }

 private:
  std::string value_;
};

TEST(MemcachedDispatcher, ServesNetworkClientsWithQuietCommands) {
  const auto server = started({.yaml = pool_yaml("protocol: memcache, timeout: 60s"),
                               .dispatchers = {{"db", std::make_shared<OneValueDispatcher>()}}});
  EXPECT_EQ(Socket().exchange(server->listeners().value().at(0).address,
                              "set k 0 0 2 noreply\r\nhi\r\nmg k v q\r\nget bad\r\nget k\r\nmn\r\n",
                              "MN\r\n"),
            "SERVER_ERROR kvferry: the dispatcher's reply is malformed\r\n"
            "VALUE k 0 2\r\nhi\r\nEND\r\nMN\r\n");
}

TEST(DispatcherConfiguration, IsRefusedIfThePoolCannotUseIt) {
  const auto error_of = [](const std::string& keys, const std::string& name) {
    return message_of(Server::create({.yaml = pool_yaml(keys),
                                      .dispatchers = {{name, std::make_shared<MapDispatcher>()}}})
                          ->start());
  };
  EXPECT_THAT(error_of("protocol: redis", "other"), HasSubstr("there is no dispatcher 'db'"));
  EXPECT_THAT(error_of("protocol: memcache", "db"), HasSubstr("the other protocol"));
  EXPECT_THAT(error_of("protocol: redis, auth_mode: passthrough", "db"),
              HasSubstr("does not check passwords"));
}

}  // namespace
}  // namespace kvferry::test::dispatcher_test
