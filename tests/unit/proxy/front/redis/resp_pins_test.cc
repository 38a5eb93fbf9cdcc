// Clients of Redis that keep something at the target: watched keys, requests that wait, and
// transactions that the server queues.
#include <string>

#include "tests/unit/proxy/front/redis/resp_rig.h"

namespace kvferry::front::resp_pins_test {
namespace {

using test::Peer;

class RespPinsTest : public RespRig {
 protected:
  /// Where the `index`-th request was sent, and what it was: "get a@0" for the first pin.
  std::string sent(std::size_t index) const {
    const HeldRedisTarget::Held& held = redis_.held.at(index);
    return held.command + (held.pin < 0 ? "" : "@" + std::to_string(held.pin));
  }
  /// Waits for one more request, and answers it.
  void answer_next(std::string_view command, std::string_view reply) {
    const std::size_t index = next_++;
    ASSERT_TRUE(wait_for_redis(index + 1));
    EXPECT_EQ(sent(index), command);
    redis_.reply(index, reply);
  }
  bool is_released(std::size_t pin) const { return redis_.pins.at(pin).is_released; }

  std::size_t next_ = 0;
};

TEST_P(RespPinsTest, AWatchedTransactionStaysOnItsPin) {
  Peer& client = connect();
  client.send(request({"WATCH", "a"}) + request({"GET", "a"}) + request({"GET", "unfit"}) +
              request({"MULTI"}) + request({"SET", "a", "1"}) + request({"EXEC"}) +
              request({"GET", "a"}));
  answer_next("watch@0", "+OK\r\n");
  answer_next("get@0", "$1\r\n0\r\n");
  answer_next("get", "$-1\r\n");
  ASSERT_TRUE(wait_for_redis(4));
  settle();
  EXPECT_EQ(redis_.held.size(), 4U) << "what follows EXEC goes another way and waits for it";
  answer_next("block of 1@0", "*1\r\n+OK\r\n");
  EXPECT_TRUE(is_released(0));
  answer_next("get", "$1\r\n1\r\n");
  expect_client(client, "+OK\r\n$1\r\n0\r\n$-1\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n$1\r\n1\r\n");
}

TEST_P(RespPinsTest, WhatWasSentBeforeWatchIsDoneBefore) {
  Peer& client = connect();
  client.send(request({"SET", "a", "1"}) + request({"CLIENT", "REPLY", "SKIP"}) +
              request({"WATCH", "a"}) + request({"UNWATCH"}));
  ASSERT_TRUE(wait_for_redis(1));
  settle();
  EXPECT_EQ(redis_.held.size(), 1U);
  answer_next("set", "+OK\r\n");
  answer_next("watch@0", "+OK\r\n");
  expect_client(client, "+OK\r\n+OK\r\n");
  EXPECT_TRUE(is_released(0));
}

TEST_P(RespPinsTest, CommandsForAllKeysKeepTheirOrder) {
  Peer& client = connect();
  client.send(request({"WATCH", "a"}) + request({"SET", "a", "1"}) + request({"DBSIZE"}) +
              request({"GET", "a"}));
  answer_next("watch@0", "+OK\r\n");
  ASSERT_TRUE(wait_for_redis(2));
  settle();
  EXPECT_EQ(redis_.held.size(), 2U) << "DBSIZE waits for SET";
  answer_next("set@0", "+OK\r\n");
  ASSERT_TRUE(wait_for_redis(3));
  settle();
  EXPECT_EQ(redis_.held.size(), 3U) << "GET waits for DBSIZE";
  answer_next("dbsize", ":1\r\n");
  answer_next("get@0", "$1\r\n1\r\n");
}

TEST_P(RespPinsTest, KeysThatCannotBeWatchedTogetherAreNotWatched) {
  Peer& client = connect();
  client.send(request({"WATCH", "unfit"}) + request({"MULTI"}) + request({"WATCH", "a"}) +
              request({"EXEC"}));
  expect_client(client,
                "-CROSSSLOT elsewhere\r\n+OK\r\n-ERR WATCH inside MULTI is not allowed\r\n*0\r\n");
  EXPECT_EQ(redis_.pins.size(), 0U);
}

TEST_P(RespPinsTest, TheClientLetsGoOfItInManyWays) {
  const std::string ends[] = {
      request({"UNWATCH"}), request({"MULTI"}) + request({"DISCARD"}), request({"RESET"}),
      request({"MULTI"}) + request({"GET"}) + request({"EXEC"}), request({"QUIT"})};
  for (const std::string& end : ends) {
    Peer& client = connect();
    client.send(request({"WATCH", "a"}));
    answer_next("watch@" + std::to_string(redis_.pins.size()), "+OK\r\n");
    const std::size_t pin = redis_.pins.size() - 1;
    EXPECT_FALSE(is_released(pin));
    client.send(end);
    EXPECT_TRUE(run_until([&] { return is_released(pin); })) << end;
  }
  Peer& client = connect();
  client.send(request({"WATCH", "a"}));
  answer_next("watch@" + std::to_string(redis_.pins.size()), "+OK\r\n");
  client.stream.reset();
  EXPECT_TRUE(run_until([&] { return is_released(redis_.pins.size() - 1); }));
}

TEST_P(RespPinsTest, ALostPinIsATransactionThatHasNotRun) {
  for (const std::string_view version : {"2", "3"}) {
    Peer& client = connect();
    client.send(request({"HELLO", version}));
    ASSERT_TRUE(run_until([&] { return client.data.ends_with("*0\r\n"); }));
    client.take();
    client.send(request({"WATCH", "a"}));
    answer_next("watch@" + std::to_string(redis_.pins.size()), "+OK\r\n");
    expect_client(client, "+OK\r\n");
    redis_.pins.back().is_gone = true;
    client.send(request({"GET", "a"}));
    answer_next("get", "$1\r\n1\r\n");
    expect_client(client, "$1\r\n1\r\n");
    client.send(request({"WATCH", "b"}) + request({"MULTI"}) + request({"SET", "a", "1"}) +
                request({"EXEC"}) + request({"MULTI"}) + request({"EXEC"}));
    const std::string null = version == "2" ? "*-1\r\n" : "_\r\n";
    expect_client(client, "+OK\r\n+OK\r\n+QUEUED\r\n" + null + "+OK\r\n*0\r\n");
  }
}

TEST_P(RespPinsTest, AnEmptyTransactionTellsOfChangesToo) {
  Peer& client = connect();
  client.send(request({"WATCH", "a"}) + request({"MULTI"}) + request({"EXEC"}));
  answer_next("watch@0", "+OK\r\n");
  answer_next("block of 0@0", "*-1\r\n");
  expect_client(client, "+OK\r\n+OK\r\n*-1\r\n");
}

TEST_P(RespPinsTest, AWatchThatFailedWatchesNothing) {
  Peer& client = connect();
  redis_.pin_refusal = "-OVERLOAD full\r\n";
  client.send(request({"WATCH", "a"}));
  expect_client(client, "-OVERLOAD full\r\n");
  redis_.pin_refusal.clear();
  client.send(request({"WATCH", "a"}));
  answer_next("watch@0", "-UNAVAIL no\r\n");
  expect_client(client, "-UNAVAIL no\r\n");
  EXPECT_TRUE(is_released(0));
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}) + request({"EXEC"}));
  answer_next("block of 1", "*1\r\n+OK\r\n");
}

TEST_P(RespPinsTest, ASilentWatcherGivesItsPinBack) {
  options_.resp.transactions.idle_max = base::Millis(20);
  renew();
  Peer& client = connect();
  client.send(request({"WATCH", "a"}));
  answer_next("watch@0", "+OK\r\n");
  ASSERT_TRUE(run_until([&] { return is_released(0); }));
  client.send(request({"MULTI"}) + request({"EXEC"}));
  expect_client(client, "+OK\r\n+OK\r\n*-1\r\n");
}

TEST_P(RespPinsTest, SelectGoesWithWhatIsWatched) {
  Peer& client = connect();
  client.send(request({"WATCH", "a"}) + request({"SELECT", "3"}) + request({"GET", "a"}) +
              request({"UNWATCH"}) + request({"GET", "a"}));
  answer_next("watch@0", "+OK\r\n");
  answer_next("select@0", "+OK\r\n");
  answer_next("get@0", "$-1\r\n");
  answer_next("get", "$-1\r\n");
  EXPECT_EQ(redis_.held[2].database, 3U);
  EXPECT_EQ(redis_.held[3].database, 3U);
  expect_client(client, "+OK\r\n+OK\r\n$-1\r\n+OK\r\n$-1\r\n");
}

TEST_P(RespPinsTest, AClientThatWaitsHoldsUpNobodyElse) {
  Peer& client = connect();
  Peer& other = connect();
  client.send(request({"SET", "a", "1"}) + request({"BLPOP", "q", "0"}) + request({"GET", "a"}));
  ASSERT_TRUE(wait_for_redis(1));
  settle();
  EXPECT_EQ(redis_.held.size(), 1U) << "BLPOP goes another way than SET";
  answer_next("set", "+OK\r\n");
  ASSERT_TRUE(wait_for_redis(2));
  settle();
  EXPECT_EQ(redis_.held.size(), 2U) << "GET waits as well";
  other.send(request({"GET", "b"}));
  ASSERT_TRUE(wait_for_redis(3));
  redis_.reply(2, "$1\r\nb\r\n");
  expect_client(other, "$1\r\nb\r\n");
  other.send(request({"CLIENT", "LIST"}));
  ASSERT_TRUE(run_until([&] { return other.data.find("id=2") != std::string::npos; }));
  EXPECT_NE(other.data.find(" flags=b "), std::string::npos) << other.data;
  answer_next("blpop@0", "*2\r\n$1\r\nq\r\n$1\r\nx\r\n");
  EXPECT_TRUE(is_released(0));
  next_ = 3;
  answer_next("get", "$1\r\n1\r\n");
  expect_client(client, "+OK\r\n*2\r\n$1\r\nq\r\n$1\r\nx\r\n$1\r\n1\r\n");
}

TEST_P(RespPinsTest, StreamsAreReadWithoutAPinUnlessTheyWait) {
  Peer& client = connect();
  client.send(request({"XREAD", "STREAMS", "s", "0"}) +
              request({"XREAD", "BLOCK", "0", "STREAMS", "s", "$"}));
  answer_next("xread", "*-1\r\n");
  answer_next("xread@0", "*-1\r\n");
  expect_client(client, "*-1\r\n*-1\r\n");
}

TEST_P(RespPinsTest, WithinATransactionNothingWaits) {
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"BLPOP", "q", "0"}) + request({"EXEC"}));
  answer_next("block of 1", "*1\r\n*-1\r\n");
  expect_client(client, "+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n");
  EXPECT_EQ(redis_.pins.size(), 0U);
}

TEST_P(RespPinsTest, AClientThatLeavesWaitsNoMore) {
  for (const bool closes : {true, false}) {
    Peer& client = connect();
    client.send(request({"BLPOP", "q", "0"}));
    ASSERT_TRUE(wait_for_redis(++next_));
    // More than one receive, to see that it is listened to meanwhile.
    client.send(request({"SET", "a", std::string(300'000, 'x')}));
    settle();
    EXPECT_FALSE(is_released(next_ - 1));
    if (closes) {
      client.stream.reset();
    } else {
      client.finish();  // It says that it sends nothing more; a server leaves such a client.
    }
    EXPECT_TRUE(run_until([&] { return is_released(next_ - 1); }));
  }
  EXPECT_EQ(redis_.held.size(), 2U);
}

TEST_P(RespPinsTest, ADrainingServiceWaitsWithItsClientsAndThenClosesThem) {
  Peer& first = connect();
  Peer& second = connect();
  first.send(request({"BLPOP", "q", "0"}));
  ASSERT_TRUE(wait_for_redis(1));
  second.send(request({"BLPOP", "q", "0"}));
  ASSERT_TRUE(wait_for_redis(2));
  service_->drain();
  settle();
  EXPECT_FALSE(service_->is_drained());
  redis_.reply(0, "*-1\r\n");
  expect_client(first, "*-1\r\n");
  expect_closed(first);
  service_->close_all();
  expect_closed(second);
  EXPECT_TRUE(is_released(1));
  EXPECT_TRUE(run_until([&] { return service_->is_drained(); }));
}

TEST_P(RespPinsTest, AChangeOfRoleAnswersWhatItHasReceivedButStartsNoWait) {
  Peer& client = connect();
  client.send(request({"INCR", "n"}) + request({"WAIT", "1", "0"}) + request({"BLPOP", "q", "0"}));
  ASSERT_TRUE(wait_for_redis(1));
  service_->set_role(ShownPrimary());
  answer_next("incr", ":1\r\n");
  answer_next("wait@0", ":2\r\n");
  expect_client(client, ":1\r\n:2\r\n");
  expect_closed(client);
  EXPECT_EQ(redis_.held.size(), 2U);
}

TEST_P(RespPinsTest, AChangeOfRoleDeliversAPoppedElementAndClosesSilentlyAfterAMiss) {
  Peer& served = connect();
  Peer& unserved = connect();
  served.send(request({"BLPOP", "q", "0"}));
  ASSERT_TRUE(wait_for_redis(1));
  unserved.send(request({"BLPOP", "q", "0"}) + request({"INCR", "n"}));
  ASSERT_TRUE(wait_for_redis(2));
  service_->set_role(ShownPrimary());
  EXPECT_EQ(redis_.pins[0].unblocked_with, "error");
  answer_next("blpop@0", "*2\r\n$1\r\nq\r\n$1\r\na\r\n");
  answer_next("blpop@1", "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
  expect_client(served, "*2\r\n$1\r\nq\r\n$1\r\na\r\n");
  expect_closed(served);
  expect_closed(unserved);
  EXPECT_EQ(unserved.data, "");
  EXPECT_EQ(redis_.held.size(), 2U);
}

TEST_P(RespPinsTest, AChangeOfRoleAbortsAfterTheDrainTimeoutAndSparesLaterClients) {
  options_.drain_timeout = base::Millis(1);
  configure();
  Peer& earlier = connect();
  earlier.send(request({"INCR", "n"}));
  ASSERT_TRUE(wait_for_redis(1));
  service_->set_role(ShownPrimary());
  Peer& later = connect();
  later.send(request({"BLPOP", "q", "0"}));
  ASSERT_TRUE(wait_for_redis(2));
  service_->set_role(ShownPrimary{.host = "another", .port = 1});
  expect_closed(earlier);
  EXPECT_EQ(redis_.pins[0].unblocked_with, "");
  redis_.reply(1, "*-1\r\n");
  later.send(request({"PING"}));
  expect_client(later, "*-1\r\n+PONG\r\n");
}

TEST_P(RespPinsTest, OthersCanEndTheWaiting) {
  Peer& client = connect();
  Peer& other = connect();
  client.send(request({"BLPOP", "q", "0"}));
  ASSERT_TRUE(wait_for_redis(1));
  other.send(request({"CLIENT", "UNBLOCK", "1", "ERROR"}) + request({"PING"}) +
             request({"CLIENT", "UNBLOCK", "2"}) + request({"CLIENT", "UNBLOCK", "77"}));
  expect_client(other, ":1\r\n+PONG\r\n:0\r\n:0\r\n");
  EXPECT_EQ(redis_.pins[0].unblocked_with, "error");
  answer_next("blpop@0", "-UNBLOCKED by somebody\r\n");
  expect_client(client, "-UNBLOCKED by somebody\r\n");
  other.send(request({"CLIENT", "UNBLOCK", "1"}));
  expect_client(other, ":0\r\n");
}

TEST_P(RespPinsTest, TransactionsCanBeOff) {
  options_.resp.transactions.mode = TransactionMode::Off;
  configure();
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"WATCH", "a"}) + request({"EXEC"}) +
              request({"UNWATCH"}));
  expect_client(client,
                "-ERR kvferry: 'multi' is refused by the store\r\n"
                "-ERR kvferry: 'watch' is refused by the store\r\n-ERR EXEC without MULTI\r\n"
                "+OK\r\n");
}

TEST_P(RespPinsTest, TheServerCanQueue) {
  options_.resp.transactions.mode = TransactionMode::Session;
  configure();
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"PING"}) + request({"SET", "a", "1"}) +
              request({"SET", "a"}) + request({"GET", "a"}) + request({"EXEC"}));
  answer_next("multi@0", "+OK\r\n");
  answer_next("ping@0", "+QUEUED\r\n");
  answer_next("set@0", "+QUEUED\r\n");
  expect_client(client,
                "+OK\r\n+QUEUED\r\n+QUEUED\r\n-ERR wrong number of arguments for 'set' command\r\n"
                "+QUEUED\r\n-EXECABORT Transaction discarded because of previous errors.\r\n");
  EXPECT_TRUE(is_released(0));
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}) + request({"INCR", "a"}) +
              request({"EXEC"}) + request({"GET", "a"}));
  answer_next("multi@1", "+OK\r\n");
  answer_next("set@1", "-OOM no\r\n");
  answer_next("incr@1", "+QUEUED\r\n");
  answer_next("exec@1", "-EXECABORT previous\r\n");
  EXPECT_TRUE(is_released(1));
  answer_next("get", "$-1\r\n");
  expect_client(client, "+OK\r\n-OOM no\r\n+QUEUED\r\n-EXECABORT previous\r\n$-1\r\n");
}

TEST_P(RespPinsTest, AServerThatDoesNotQueueRunsNothing) {
  options_.resp.transactions.mode = TransactionMode::Session;
  configure();
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}) + request({"EXEC"}));
  answer_next("multi@0", "-NOPERM no multi\r\n");
  expect_client(client,
                "+OK\r\n-NOPERM no multi\r\n"
                "-EXECABORT Transaction discarded because of previous errors.\r\n");
  redis_.pin_refusal = "-OVERLOAD full\r\n";
  client.send(request({"MULTI"}) + request({"SET", "a", "1"}) + request({"EXEC"}));
  expect_client(client,
                "+OK\r\n-OVERLOAD full\r\n"
                "-EXECABORT Transaction discarded because of previous errors.\r\n");
  EXPECT_EQ(redis_.held.size(), 1U);
}

TEST_P(RespPinsTest, ARefusedPinFailsOnlyItsOwnTransaction) {
  options_.resp.transactions.mode = TransactionMode::Session;
  configure();
  Peer& client = connect();
  const std::string begin = request({"MULTI"}) + request({"SET", "a", "1"});
  redis_.pin_refusal = "-OVERLOAD first\r\n";
  client.send(begin + request({"DISCARD"}));
  expect_client(client, "+OK\r\n-OVERLOAD first\r\n+OK\r\n");
  redis_.pin_refusal = "-OVERLOAD second\r\n";
  client.send(begin + request({"EXEC"}));
  expect_client(client,
                "+OK\r\n-OVERLOAD second\r\n"
                "-EXECABORT Transaction discarded because of previous errors.\r\n");
  redis_.pin_refusal.clear();
  client.send(begin + request({"EXEC"}));
  answer_next("multi@0", "+OK\r\n");
  answer_next("set@0", "+QUEUED\r\n");
  answer_next("exec@0", "*1\r\n+OK\r\n");
  expect_client(client, "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
}

TEST_P(RespPinsTest, ATransactionHasLimits) {
  options_.resp.transactions.commands_max = 2;
  options_.resp.transactions.bytes_max = 100;
  configure();
  Peer& client = connect();
  const std::string refusal =
      "-ERR kvferry: the transaction exceeds this listener's limits: it has ";
  client.send(request({"MULTI"}) + request({"GET", "a"}) + request({"GET", "a"}) +
              request({"GET", "a"}) + request({"DISCARD"}) + request({"MULTI"}) +
              request({"GET", std::string(100, 'x')}) + request({"DISCARD"}) +
              request({"WATCH", std::string(100, 'x')}));
  expect_client(client, "+OK\r\n+QUEUED\r\n+QUEUED\r\n" + refusal +
                            "3 commands, and may have 2 (txn_max_commands)\r\n+OK\r\n+OK\r\n" +
                            refusal + "121 bytes, and may have 100 (txn_max_bytes)\r\n+OK\r\n" +
                            refusal + "123 bytes, and may have 100 (txn_max_bytes)\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, RespPinsTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::front::resp_pins_test
