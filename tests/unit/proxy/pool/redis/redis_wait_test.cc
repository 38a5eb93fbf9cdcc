#include "proxy/pool/redis/redis_wait.h"

#include <utility>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_wait_test {
namespace {

using test::Outcome;

class RedisWaitTest : public RedisPoolRig {
 protected:
  RedisWaitTest() { options_.redis.serves_wait = true; }

  /// As a session does it: it lets go once it has the answer.
  Outcome& ask(const Words& words) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_request(words, [&](const redis::Request& request) {
      pin_ = pool_->pin(*outcome.call, request, call::PinUse::Waiting);
      if (pin_ != nullptr) {
        pin_->send(*outcome.call, request);
      }
    });
    return outcome;
  }
  /// What a server reads of a connection on which nobody has waited before.
  void expect_question(std::size_t backend, const Words& wait) {
    const std::string bytes = resp({"CLIENT", "ID"}) + resp({"PING"}) +
                              resp({"SPUBLISH", "__kvferry__:wait", ""}) + resp(wait);
    ASSERT_TRUE(run_until([&] { return fakes_[backend]->received().size() >= bytes.size(); }));
    ASSERT_EQ(fakes_[backend]->peer(0).take(), bytes);
  }
  void answer(std::size_t backend, std::string_view reply) {
    fakes_[backend]->peer(0).send(":7\r\n+PONG\r\n:0\r\n" + std::string(reply));
  }

  call::RedisPinPtr pin_;
};

TEST_P(RedisWaitTest, TheSmallestNumberOfAllBackendsCounts) {
  make(2);
  Outcome& outcome = ask({"WAIT", "2", "100"});
  expect_question(0, {"WAIT", "2", "100"});
  expect_question(1, {"WAIT", "2", "100"});
  answer(0, ":2\r\n");
  answer(1, ":1\r\n");
  ASSERT_TRUE(wait_for(outcome));
  EXPECT_EQ(outcome.bytes, ":1\r\n");
  pin_.reset();
}

TEST_P(RedisWaitTest, NobodyWaitsForLongerThanTheOptionSays) {
  options_.redis.wait_max = base::Millis(300);
  make(1);
  for (const char* const time : {"0", "5000"}) {
    Outcome& outcome = ask({"WAIT", "1", time});
    const std::string bytes =
        resp({"PING"}) + resp({"SPUBLISH", "__kvferry__:wait", ""}) + resp({"WAIT", "1", "300"});
    ASSERT_TRUE(run_until([&] { return fakes_[0]->received().ends_with(bytes); }));
    const bool is_first = fakes_[0]->peer(0).take().size() > bytes.size();
    fakes_[0]->peer(0).send(std::string(is_first ? ":7\r\n" : "") + "+PONG\r\n:0\r\n:0\r\n");
    ASSERT_TRUE(wait_for(outcome));
    EXPECT_EQ(outcome.bytes, ":0\r\n");
    pin_.reset();
  }
}

TEST_P(RedisWaitTest, AnErrorOfOneBackendIsTheAnswer) {
  make(2);
  Outcome& outcome = ask({"WAIT", "x", "y"});
  expect_question(0, {"WAIT", "x", "y"});
  expect_question(1, {"WAIT", "x", "y"});
  answer(0, ":1\r\n");
  answer(1, "-ERR value is not an integer or out of range\r\n");
  ASSERT_TRUE(wait_for(outcome));
  EXPECT_EQ(outcome.bytes, "-ERR value is not an integer or out of range\r\n");
  pin_.reset();
}

TEST_P(RedisWaitTest, AClientThatLeavesIsAnsweredAtOnce) {
  make(2);
  Outcome& outcome = ask({"WAIT", "1", "0"});
  expect_question(0, {"WAIT", "1", "1000"});
  answer(0, ":1\r\n");
  EXPECT_FALSE(outcome.is_done);
  pin_.reset();
  EXPECT_TRUE(outcome.is_done);
}

TEST_P(RedisWaitTest, IsRefusedUnlessTheOptionSaysOtherwise) {
  options_.redis.serves_wait = false;
  make(1);
  EXPECT_EQ(ask({"WAIT", "1", "0"}).bytes,
            "-ERR kvferry: 'wait' is refused by the proxy (pool p)\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisWaitTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_wait_test
