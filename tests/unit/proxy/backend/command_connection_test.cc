#include "proxy/backend/command_connection.h"

#include <optional>

#include "tests/unit/proxy/backend/pool_rig.h"

namespace kvferry::backend::command_connection_test {
namespace {

using base::ErrorCode;
using base::Millis;
using Texts = std::vector<std::string>;

constexpr std::string_view kAuth = "*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\n";

class CommandConnectionTest : public PoolRig {
 protected:
  void connect() {
    groups_.clear();
    error_.reset();
    peer_index_ = fake_.peers.size();
    connection_ = std::make_unique<CommandConnection>(loop(), setup_);
    connection_->connect({.address = fake_.address(),
                          .greeting = redis_greeting(login_, resp::Version::Two, login_.db_base),
                          .protocol = protocol_});
  }
  void ask(std::size_t count) {
    connection_->send("ASK");
    connection_->expect(count, {}, [this](Replies replies) {
      groups_.emplace_back(replies.all.begin(), replies.all.end());
    });
  }
  test::Peer& peer() { return fake_.peer(peer_index_); }
  void expect_request(std::string_view bytes) {
    ASSERT_TRUE(run_until(
        [&] { return fake_.peers.size() > peer_index_ && peer().data.size() >= bytes.size(); }));
    ASSERT_EQ(peer().take(), bytes);
  }
  /// Sends `bytes` in pieces of `size`, each in an event-loop iteration of its own.
  void answer(std::string_view bytes, std::size_t size = 1) {
    for (std::size_t at = 0; at < bytes.size(); at += size) {
      peer().send(bytes.substr(at, size));
      rig_.run_turns(2);
    }
  }
  void expect_groups(const std::vector<Texts>& groups) {
    ASSERT_TRUE(run_until([&] { return groups_.size() >= groups.size() || error_; }));
    EXPECT_EQ(groups_, groups);
  }
  /// Returns the text of the error.
  std::string expect_failure(ErrorCode code) {
    EXPECT_TRUE(run_until([this] { return error_.has_value(); }));
    const base::Error error = error_.value_or(base::Error(ErrorCode::NotFound, "none"));
    EXPECT_EQ(error.code(), code) << error.text();
    return error.text();
  }
  void take_pushes() {
    setup_.on_push = CommandConnection::OnPush::to<&CommandConnectionTest::on_push>(this);
  }
  void on_push(std::string_view push) { pushes_.emplace_back(push); }
  void on_failure(const base::Error& error) {
    EXPECT_FALSE(error_.has_value()) << "it failed twice";
    error_ = error;
    connection_->abandon(false);
  }

  test::FakeBackend fake_{loop()};
  std::size_t peer_index_ = 0;
  RedisOptions login_;
  Protocol protocol_ = Protocol::Redis;
  CommandConnection::Setup setup_{
      .on_failure = CommandConnection::OnFailure::to<&CommandConnectionTest::on_failure>(this),
      .input_bytes_max = 1000};
  std::unique_ptr<CommandConnection> connection_;
  std::vector<Texts> groups_;
  Texts pushes_;
  std::optional<base::Error> error_;
};

TEST_P(CommandConnectionTest, GivesWholeRepliesInGroupsHoweverTheyCome) {
  const std::string bytes = "*2\r\n$3\r\nabc\r\n:1\r\n-ERR x\r\n$0\r\n\r\n+last\r\n";
  for (std::size_t size = 1; size <= bytes.size(); ++size) {
    connect();
    ask(3);
    ask(0);
    ask(1);
    expect_request("ASKASKASK");
    answer(bytes, size);
    expect_groups({{"*2\r\n$3\r\nabc\r\n:1\r\n", "-ERR x\r\n", "$0\r\n\r\n"}, {}, {"+last\r\n"}});
  }
}

TEST_P(CommandConnectionTest, FramesMemcachedReplies) {
  protocol_ = Protocol::Memcached;
  const Texts replies = {"VALUE k 0 5\r\nEND\r\n\r\nEND\r\n", "VERSION 1.6\r\n",
                         "STAT pid 1\r\nSTAT time 2\r\nEND\r\n", "VA 1\r\nx\r\n", "OK\r\n"};
  for (const std::size_t size : {1U, 7U, 100U}) {
    connect();
    ask(replies.size());
    expect_request("ASK");
    answer(replies[0] + replies[1] + replies[2] + replies[3] + replies[4], size);
    expect_groups({replies});
  }
}

TEST_P(CommandConnectionTest, LogsInFirst) {
  login_.password = Password("pw");
  login_.db_base = 3;
  connect();
  ask(1);
  expect_request(std::string(kAuth) + "*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\nASK");
  answer("+OK\r\n+OK\r\n+yes\r\n");
  expect_groups({{"+yes\r\n"}});
}

TEST_P(CommandConnectionTest, AcceptsAServerThatNeedsNoPassword) {
  login_.password = Password("pw");
  connect();
  ask(1);
  expect_request(std::string(kAuth) + "ASK");
  peer().send("-ERR AUTH <password> called without any password configured\r\n+yes\r\n");
  expect_groups({{"+yes\r\n"}});
}

TEST_P(CommandConnectionTest, ARefusedLoginFailsWithoutRepeatingThePassword) {
  login_.password = Password("pw");
  connect();
  ask(1);
  expect_request(std::string(kAuth) + "ASK");
  peer().send("-WRONGPASS pw\r\n+yes\r\n");
  EXPECT_EQ(expect_failure(ErrorCode::Refused), "the server refused the login with 'WRONGPASS'");
  EXPECT_TRUE(groups_.empty());
}

TEST_P(CommandConnectionTest, PushesDoNotCountAsReplies) {
  take_pushes();
  const Texts pushes = {">1\r\n+a\r\n", "*3\r\n$7\r\nmessage\r\n+c\r\n+m\r\n", "+unasked\r\n"};
  for (const std::size_t size : {1U, 100U}) {
    pushes_.clear();
    connect();
    ask(2);
    expect_request("ASK");
    answer(pushes[0] + ":1\r\n" + pushes[1] + ":2\r\n" + pushes[2], size);
    expect_groups({{":1\r\n", ":2\r\n"}});
    ASSERT_TRUE(run_until([&] { return pushes_.size() == pushes.size(); }));
    EXPECT_EQ(pushes_, pushes);
  }
}

TEST_P(CommandConnectionTest, TheLinesOfAKeyDumpArePushes) {
  protocol_ = Protocol::Memcached;
  take_pushes();
  connect();
  connection_->send("ASK");
  expect_request("ASK");
  answer("key=a exp=-1\nkey=b exp=-1\nEND\r\n", 5);
  ASSERT_TRUE(run_until([&] { return pushes_.size() == 3; }));
  EXPECT_EQ(pushes_, (Texts{"key=a exp=-1\n", "key=b exp=-1\n", "END\r\n"}));
}

TEST_P(CommandConnectionTest, FailsOnDamageAndOnAnEarlyEnd) {
  for (const bool is_damage : {false, true}) {
    connect();
    ask(2);
    expect_request("ASK");
    peer().send(is_damage ? "+a\r\nnonsense\r\n" : "+a\r\n");
    peer().finish();
    expect_failure(is_damage ? ErrorCode::InvalidInput : ErrorCode::System);
    EXPECT_EQ(connection_->refusal(), is_damage ? "nonsense" : "");
    EXPECT_TRUE(groups_.empty());
    connection_->fail_groups();
    EXPECT_EQ(groups_, std::vector<Texts>(1));
  }
}

TEST_P(CommandConnectionTest, FailsOnAReplyWithoutARequest) {
  connect();
  ask(1);
  expect_request("ASK");
  peer().send("+a\r\n+b\r\n");
  EXPECT_EQ(expect_failure(ErrorCode::System), "the server sent \"+b\" without a request");
  expect_groups({{"+a\r\n"}});
}

TEST_P(CommandConnectionTest, LimitsTheRepliesOfAGroup) {
  setup_.input_bytes_max = 8;
  connect();
  ask(2);
  expect_request("ASK");
  answer("+a\r\n+b\r\n");
  expect_groups({{"+a\r\n", "+b\r\n"}});
  ask(2);
  expect_request("ASK");
  peer().send("+a\r\n+bc\r\n");
  expect_failure(ErrorCode::InvalidInput);
}

TEST_P(CommandConnectionTest, TimesOutInSilence) {
  setup_.timeout = Millis(30);
  for (const bool limits_silence : {false, true}) {
    setup_.limits_silence = limits_silence;
    connect();
    ask(1);
    expect_failure(ErrorCode::TimedOut);
    EXPECT_TRUE(groups_.empty());
  }
}

TEST_P(CommandConnectionTest, AnUnfinishedReplyDoesNotExtendADeadline) {
  setup_.input_bytes_max = std::size_t{1} << 30;
  connect();
  ask(1);
  expect_request("ASK");
  connection_->set_timeout(Millis(50));  // Any earlier, it could close the connection too soon.
  ASSERT_TRUE(run_until([this] {
    if (peer().stream != nullptr) {
      peer().send("+");
    }
    return error_.has_value();
  }));
  EXPECT_EQ(expect_failure(ErrorCode::TimedOut), "the server sent no reply for 50 ms");
}

TEST_P(CommandConnectionTest, TheConnectTimeoutRunsBeforeTheAddressIsKnown) {
  setup_.connect_timeout = Millis(10);
  connection_ = std::make_unique<CommandConnection>(loop(), setup_);
  const base::SteadyTime start = loop().now();
  std::vector<bool> is_lost;
  connection_->expect(0, {}, [&is_lost](Replies replies) { is_lost.push_back(replies.is_lost); });
  EXPECT_EQ(expect_failure(ErrorCode::TimedOut), "cannot connect within 10 ms");
  EXPECT_GE(loop().now() - start, Millis(10));
  // If the timer fired before the task that expect() deferred, that task has failed the group.
  connection_->fail_groups();
  EXPECT_EQ(is_lost, std::vector<bool>{true}) << "the group must fail once, and never succeed";
}

TEST_P(CommandConnectionTest, AMissingAddressFailsOnlyAfterConnectHasReturned) {
  connection_ = std::make_unique<CommandConnection>(loop(), setup_);
  connection_->connect({});
  EXPECT_FALSE(error_.has_value());
  expect_failure(ErrorCode::System);
}

TEST_P(CommandConnectionTest, ACallbackMayDestroyIt) {
  connect();
  connection_->expect(1, {}, [this](Replies /*replies*/) { connection_.reset(); });
  ask(1);
  expect_request("ASK");
  peer().send("+a\r\n+b\r\n");
  ASSERT_TRUE(run_until([this] { return peer().is_gone(); }));
  EXPECT_TRUE(groups_.empty());
}

TEST_P(CommandConnectionTest, ALingeringConnectionLastsUntilTheServerCloses) {
  connect();
  ask(1);
  expect_request("ASK");
  connection_->abandon(true);
  ASSERT_TRUE(run_until([this] { return connection_->wind_down() || peer().has_ended; }));
  answer("+late\r\n");
  EXPECT_FALSE(connection_->wind_down());
  peer().close();
  ASSERT_TRUE(run_until([this] { return connection_->wind_down(); }));
  EXPECT_TRUE(groups_.empty() && !error_);
}

TEST_P(CommandConnectionTest, ARejectedConnectionFailsWithoutALoginToo) {
  for (const char* const line :
       {"-DENIED Running in protected mode\r\n", "-ERR max number of clients reached\r\n"}) {
    connect();
    ask(1);
    expect_request("ASK");
    answer(line, 1000);
    expect_failure(ErrorCode::InvalidInput);
    EXPECT_TRUE(groups_.empty());
    EXPECT_EQ(connection_->refusal(), first_line(line));
  }
}

INSTANTIATE_TEST_SUITE_P(Engines, CommandConnectionTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::backend::command_connection_test
