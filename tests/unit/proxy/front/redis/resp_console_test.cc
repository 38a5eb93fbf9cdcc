// What operators see of requests, and when these wait: MONITOR, SLOWLOG, CLIENT PAUSE.
#include <regex>

#include "proxy/front/redis/console.h"
#include "tests/unit/proxy/front/redis/resp_rig.h"

namespace kvferry::front::resp_console_test {
namespace {

using test::Peer;

class RespConsoleTest : public RespRig {
 protected:
  /// Waits for so many lines at `monitor`, and gives what stands behind the address in each.
  std::vector<std::string> monitored(Peer& monitor, std::size_t count) {
    static const std::regex kLine(R"(^\+\d+\.\d{6} \[(\d+) 127\.0\.0\.1:\d+\] (.*)$)");
    const auto lines = [&] { return std::ranges::count(monitor.data, '\n'); };
    EXPECT_TRUE(run_until([&] { return std::cmp_greater_equal(lines(), count); })) << monitor.data;
    std::vector<std::string> found;
    std::string text = monitor.take();
    for (std::size_t end = text.find("\r\n"); end != std::string::npos; end = text.find("\r\n")) {
      std::smatch match;
      const std::string line = text.substr(0, end);
      EXPECT_TRUE(std::regex_match(line, match, kLine)) << line;
      found.push_back(match[1].str() + " " + match[2].str());
      text.erase(0, end + 2);
    }
    return found;
  }
  Peer& start_monitor() {
    Peer& monitor = connect();
    monitor.send(request({"MONITOR"}));
    expect_client(monitor, "+OK\r\n");
    return monitor;
  }
};

using Lines = std::vector<std::string>;

TEST_P(RespConsoleTest, MonitorShowsRequestsThatRun) {
  redis_.instant_reply = "+OK\r\n";
  Peer& monitor = start_monitor();
  Peer& client = connect();
  client.send(request({"GET"}) + request({"get", "a b"}) + request({"CONFIG", "GET", "x"}) +
              request({"SELECT", "3"}) + request({"AUTH", "secret"}) + "ping\r\n");
  EXPECT_EQ(monitored(monitor, 4), (Lines{"0 \"get\" \"a b\"", "0 \"SELECT\" \"3\"",
                                          "3 \"AUTH\" \"(redacted)\"", "3 \"ping\""}))
      << "what is refused, or administers, is left out";
}

TEST_P(RespConsoleTest, MonitorShowsATransactionWhenItRuns) {
  Peer& monitor = start_monitor();
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}));
  EXPECT_EQ(monitored(monitor, 1), Lines{"0 \"MULTI\""});
  client.send(request({"EXEC"}));
  ASSERT_TRUE(wait_for_redis(1));
  redis_.reply(0, "*1\r\n+OK\r\n");
  EXPECT_EQ(monitored(monitor, 2), (Lines{"0 \"SET\" \"a\" \"1\"", "0 \"EXEC\""}));
}

TEST_P(RespConsoleTest, MonitorTellsHowLongAValueIsThatIsPassedOn) {
  Peer& monitor = start_monitor();
  Peer& client = connect();
  client.send(request({"SET", "a", std::string(200'000, 'v')}));
  EXPECT_EQ(monitored(monitor, 1), Lines{"0 \"SET\" \"a\" \"... (200000 more bytes)\""});
}

TEST_P(RespConsoleTest, LinesOfMonitorStandBetweenReplies) {
  Peer& monitor = start_monitor();
  Peer& client = connect();
  monitor.send(request({"GET", "held"}));
  ASSERT_TRUE(wait_for_redis(1));
  redis_.instant_reply = "+OK\r\n";
  client.send(request({"GET", "other"}));
  ASSERT_TRUE(wait_for_redis(2));
  settle();
  EXPECT_EQ(monitor.data, "") << "its own reply comes first";
  redis_.reply(0, "$4\r\nheld\r\n");
  ASSERT_TRUE(run_until([&] { return monitor.data.find("other") != std::string::npos; }));
  EXPECT_TRUE(monitor.data.starts_with("$4\r\nheld\r\n+")) << monitor.data;
  EXPECT_EQ(std::ranges::count(monitor.data, '\n'), 4) << monitor.data;
}

TEST_P(RespConsoleTest, MonitorShowsOneInSoManyAndEndsWithReset) {
  redis_.instant_reply = "+OK\r\n";
  Peer& monitor = start_monitor();
  console_.set_monitor_rate(3);
  Peer& client = connect();
  for (int i = 0; i < 6; ++i) {
    client.send(request({"GET", std::to_string(i)}));
  }
  EXPECT_EQ(monitored(monitor, 2), (Lines{"0 \"GET\" \"0\"", "0 \"GET\" \"3\""}));
  console_.set_monitor_rate(1);
  monitor.send(request({"RESET"}));
  ASSERT_TRUE(run_until([&] { return monitor.data.ends_with("+RESET\r\n"); }));
  monitor.take();
  client.take();
  client.send(request({"GET", "a"}));
  expect_client(client, "+OK\r\n");
  settle();
  EXPECT_EQ(monitor.data, "");
  EXPECT_FALSE(hub_.wants(watch::Stream::RedisCommands));
}

TEST_P(RespConsoleTest, SlowLogShowsTheWordsOfSlowRequests) {
  console_.slow_log.set_threshold_us(5000);
  Peer& client = connect();
  client.send(request({"CLIENT", "SETNAME", "bob"}) + request({"GET", "fast"}));
  ASSERT_TRUE(wait_for_redis(1));
  redis_.reply(0, "$-1\r\n");
  expect_client(client, "+OK\r\n$-1\r\n");
  client.send(request({"SET", "slow", "value"}));
  ASSERT_TRUE(wait_for_redis(2));
  rig_.run_for(base::Millis(10));
  redis_.reply(1, "+OK\r\n");
  expect_client(client, "+OK\r\n");
  const std::vector<SlowRequest> slow = console_.slow_log.latest(9);
  ASSERT_EQ(slow.size(), 1U);
  EXPECT_EQ(slow[0].words, (std::vector<std::string>{"SET", "slow", "value"}));
  EXPECT_EQ(slow[0].client_name, "bob");
  EXPECT_GE(slow[0].taken, base::Micros(5000));
  EXPECT_TRUE(slow[0].address.starts_with("127.0.0.1:")) << slow[0].address;
}

TEST_P(RespConsoleTest, SlowLogShowsAllRequestsWhenToldSo) {
  console_.slow_log.set_threshold_us(0);
  redis_.instant_reply = "+OK\r\n";
  Peer& client = connect();
  client.send(request({"PING"}) + request({"GET", "a"}) + request({"MULTI"}) +
              request({"DEL", "b"}) + request({"EXEC"}));
  ASSERT_TRUE(wait_for_redis(2));
  redis_.reply(1, "*1\r\n:1\r\n");
  expect_client(client, "+PONG\r\n+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
  std::string text;
  for (const SlowRequest& request : console_.slow_log.latest(9)) {
    text += request.words.front() + " ";
  }
  EXPECT_EQ(text, "exec MULTI GET PING ");
  client.send(request({"SLOWLOG", "LEN"}) + request({"SLOWLOG", "RESET"}) +
              request({"SLOWLOG", "GET", "0"}));
  expect_client(client, ":4\r\n+OK\r\n*0\r\n");
}

TEST_P(RespConsoleTest, WhatWaitsAtItsServerIsNotSlow) {
  console_.slow_log.set_threshold_us(5000);
  Peer& client = connect();
  client.send(request({"XREAD", "BLOCK", "0", "STREAMS", "a", "$"}));
  ASSERT_TRUE(wait_for_redis(1));
  rig_.run_for(base::Millis(10));
  redis_.reply(0, "*-1\r\n");
  expect_client(client, "*-1\r\n");
  EXPECT_EQ(console_.slow_log.length(), 0U);
}

TEST_P(RespConsoleTest, APauseHoldsWritesAndLetsReadsPass) {
  redis_.instant_reply = "+OK\r\n";
  Peer& client = connect();
  Peer& other = connect();
  other.send(request({"CLIENT", "PAUSE", "100000", "WRITE"}));
  expect_client(other, "+OK\r\n");
  client.send(request({"GET", "a"}) + request({"SET", "a", "1"}) + request({"GET", "b"}));
  expect_client(client, "+OK\r\n");
  settle();
  EXPECT_EQ(client.data, "") << "what is behind the write waits too";
  EXPECT_EQ(redis_.held.size(), 1U);
  other.send(request({"CLIENT", "UNPAUSE"}));
  expect_client(other, "+OK\r\n");
  expect_client(client, "+OK\r\n+OK\r\n");
}

TEST_P(RespConsoleTest, APauseOfAllEndsByItself) {
  Peer& client = connect();
  Peer& other = connect();
  other.send(request({"CLIENT", "PAUSE", "30"}) + request({"PING"}));
  expect_client(other, "+OK\r\n");
  client.send(request({"PING"}));
  rig_.run_for(base::Millis(5));
  EXPECT_EQ(client.data + other.data, "");
  expect_client(client, "+PONG\r\n");
  expect_client(other, "+PONG\r\n");
}

TEST_P(RespConsoleTest, APauseHoldsTransactionsThatWrite) {
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}));
  expect_client(client, "+OK\r\n+QUEUED\r\n");
  console_.pause.pause(ClientPause::Mode::Writes, rig_.loop->now(),
                       rig_.loop->now() + base::Millis(300));
  client.send(request({"EXEC"}));
  rig_.run_for(base::Millis(5));
  EXPECT_EQ(redis_.held.size(), 0U);
  ASSERT_TRUE(wait_for_redis(1));
}

TEST_P(RespConsoleTest, APausedClientGoesWhenTheServiceDrains) {
  Peer& client = connect();
  console_.pause.pause(ClientPause::Mode::All, rig_.loop->now(),
                       rig_.loop->now() + base::Seconds(1000));
  client.send(request({"PING"}));
  settle();
  service_->drain();
  expect_client(client, "+PONG\r\n");
  expect_closed(client);
}

INSTANTIATE_TEST_SUITE_P(Engines, RespConsoleTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::front::resp_console_test
