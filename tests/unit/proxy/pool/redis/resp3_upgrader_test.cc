#include "proxy/pool/redis/resp3_upgrader.h"

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::resp3_upgrader_test {
namespace {

using memcache::ReplyCode;
using test::Outcome;

const std::string kNoHello = "-ERR unknown command 'HELLO', with args beginning with: '3' \r\n";

class Resp3UpgraderTest : public RedisPoolRig {
 protected:
  Resp3UpgraderTest() { version_ = resp::Version::Three; }
  /// The connection for clients of version 3 is the next one of the backend.
  void greet(std::size_t backend, const std::string& answer) {
    const std::size_t peers = fakes_[backend]->peers.size();
    ASSERT_TRUE(run_until([&] { return fakes_[backend]->peers.size() > peers || peers != 0; }));
    expect_received(backend, resp({"HELLO", "3"}));
    reply(backend, answer);
  }
};

TEST_P(Resp3UpgraderTest, RepliesOfAServerWithoutHelloAreTurnedIntoVersionThree) {
  make(1);
  Outcome& first = send({"HGETALL", "h"});
  greet(0, kNoHello);
  expect_received(0, resp({"HGETALL", "h"}));
  reply(0, "*2\r\n$1\r\na\r\n$1\r\n1\r\n");
  ASSERT_TRUE(wait_for(first));
  EXPECT_EQ(first.bytes, "%1\r\n$1\r\na\r\n$1\r\n1\r\n");
  Outcome& none = send({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
  reply(0, "$-1\r\n");
  ASSERT_TRUE(wait_for(none));
  EXPECT_EQ(none.bytes, "_\r\n");
  EXPECT_EQ(none.code, ReplyCode::NotFound);
  version_ = resp::Version::Two;
  Outcome& old = send({"GET", "a"});
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peers.size() == 2; }));
  expect_received(0, resp({"GET", "a"}));
  reply(0, "$-1\r\n");
  ASSERT_TRUE(wait_for(old));
  EXPECT_EQ(old.bytes, "$-1\r\n");
}

TEST_P(Resp3UpgraderTest, RepliesOfOthersStayWhatTheyAre) {
  make(1);
  Outcome& first = send({"HGETALL", "h"});
  greet(0, "%0\r\n");
  expect_received(0, resp({"HGETALL", "h"}));
  // No server would say so; it shows that nobody looks at it.
  reply(0, "*2\r\n$1\r\na\r\n$-1\r\n");
  ASSERT_TRUE(wait_for(first));
  EXPECT_EQ(first.bytes, "*2\r\n$1\r\na\r\n$-1\r\n");
  Outcome& second = send({"HGETALL", "h"});
  expect_received(0, resp({"HGETALL", "h"}));
  reply(0, "*0\r\n");
  ASSERT_TRUE(wait_for(second));
  EXPECT_EQ(second.bytes, "*0\r\n");
}

TEST_P(Resp3UpgraderTest, SplitCommandsHaveNullsOfVersionThreeWhoeverAnswers) {
  make(2);
  Outcome& get = send({"MGET", key(0), key(1)});
  greet(0, kNoHello);
  greet(1, "%0\r\n");
  expect_received(0, resp({"MGET", key(0)}));
  expect_received(1, resp({"MGET", key(1)}));
  reply(0, "*1\r\n$-1\r\n");
  reply(1, "*1\r\n_\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(get.bytes, "*2\r\n_\r\n_\r\n");
}

TEST_P(Resp3UpgraderTest, BigRepliesFlow) {
  make(1);
  const std::string member = bulk(test::pattern(100'000));
  Outcome& range = send({"ZRANGE", "z", "0", "-1", "WITHSCORES"});
  range.pauses_left = 3;
  greet(0, kNoHello);
  expect_received(0, resp({"ZRANGE", "z", "0", "-1", "WITHSCORES"}));
  reply(0, "*4\r\n" + member + bulk("1") + member + bulk("2.5"));
  ASSERT_TRUE(run_until([&] {
    if (range.is_paused) {
      sink_.resume(range);
    }
    return range.is_done;
  }));
  EXPECT_TRUE(range.bytes == "*2\r\n*2\r\n" + member + ",1\r\n*2\r\n" + member + ",2.5\r\n");
  EXPECT_EQ(range.pauses_left, 0);
}

TEST_P(Resp3UpgraderTest, TransactionsHaveTheShapesOfTheirCommands) {
  make(1);
  const std::string bytes = resp({"HGETALL", "h"}) + resp({"GET", "a"});
  const redis::QueuedCommand commands[] = {{.command = redis::find_command("hgetall"),
                                            .arg_count = 2,
                                            .begin = 0,
                                            .size_bytes = resp({"HGETALL", "h"}).size()},
                                           {.command = redis::find_command("get"),
                                            .arg_count = 2,
                                            .begin = resp({"HGETALL", "h"}).size(),
                                            .size_bytes = resp({"GET", "a"}).size()}};
  Outcome& exec = sink_.make(memcache::Command::Unknown, lane_);
  pool_->execute(*exec.call,
                 {.commands = commands, .bytes = bytes, .version = resp::Version::Three});
  greet(0, kNoHello);
  expect_received(0, resp({"MULTI"}) + bytes + resp({"EXEC"}));
  reply(0, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n$-1\r\n");
  ASSERT_TRUE(wait_for(exec));
  EXPECT_EQ(exec.bytes, "*2\r\n%1\r\n$1\r\na\r\n$1\r\n1\r\n_\r\n");
}

TEST_P(Resp3UpgraderTest, StreamedRequestsAreAnsweredInVersionThreeToo) {
  make(1);
  const std::string value = test::pattern(100'000) + "\r\n";
  const std::string head = "*4\r\n$3\r\nSET\r\n" + bulk("k") + "$100000\r\n";
  for (const bool is_known : {false, true}) {
    Outcome& up = send_as({"SET", "k"}, head, 4);
    ASSERT_NE(up.call->body_sink, nullptr);
    ASSERT_FALSE(up.call->body_waits);
    up.call->body_sink->on_body(*up.call, value, false);
    up.call->body_sink->on_body(*up.call, bulk("NX"), true);
    EXPECT_EQ(up.call->body_sink, nullptr);
    if (!is_known) {
      greet(0, kNoHello);
    }
    expect_received(0, head + value + bulk("NX"));
    reply(0, "$-1\r\n");
    ASSERT_TRUE(wait_for(up));
    EXPECT_EQ(up.bytes, "_\r\n");
  }
}

TEST_P(Resp3UpgraderTest, ASenderThatIsGoneEndsItsStream) {
  make(1);
  Outcome& up = send_as({"SET", "k"}, "*3\r\n$3\r\nSET\r\n" + bulk("k") + "$100000\r\n", 3);
  greet(0, kNoHello);
  up.call->body_sink->on_body_lost(*up.call);
  EXPECT_TRUE(up.is_failure());
}

TEST_P(Resp3UpgraderTest, AStreamThatIsRefusedAtOnceIsAnswered) {
  make(1);
  fakes_[0]->stop();
  for (int i = 0; i < 2; ++i) {
    Outcome& up = send_as({"SET", "k"}, "*3\r\n$3\r\nSET\r\n" + bulk("k") + "$100000\r\n", 3);
    ASSERT_TRUE(wait_for(up));
    EXPECT_TRUE(up.is_failure());
  }
}

TEST_P(Resp3UpgraderTest, WhatWaitsForAnExclusiveConnectionIsToldToGoOn) {
  make(1);
  const std::string head = "*3\r\n$3\r\nSET\r\n" + bulk("k") + "$100000\r\n";
  std::vector<Outcome*> ups;
  for (std::size_t i = 0; i <= backend::kUploadLinksMax; ++i) {
    ups.push_back(&send_as({"SET", "k"}, head, 3));
  }
  ASSERT_TRUE(ups.back()->call->body_waits);
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peers.size() == backend::kUploadLinksMax; }));
  ups.front()->call->body_sink->on_body(*ups.front()->call, test::pattern(100'000) + "\r\n", true);
  for (auto& peer : fakes_[0]->peers) {
    ASSERT_TRUE(run_until([&] { return !peer->data.empty(); }));
    peer->take();
    peer->send(kNoHello);
  }
  ASSERT_TRUE(run_until([&] { return fakes_[0]->received().size() > 100'000; }));
  for (auto& peer : fakes_[0]->peers) {
    if (peer->data.size() > 100'000) {
      peer->send("+OK\r\n");
    }
  }
  ASSERT_TRUE(run_until([&] { return ups.back()->body_resumes == 1; }));
  EXPECT_FALSE(ups.back()->call->body_waits);
}

INSTANTIATE_TEST_SUITE_P(Engines, Resp3UpgraderTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::resp3_upgrader_test
