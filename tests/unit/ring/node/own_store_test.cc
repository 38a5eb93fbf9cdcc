#include "ring/node/own_store.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/loop_rig.h"
#include "tests/support/recording_sink.h"
#include "tests/unit/ring/dynomite/fake_replica.h"
#include "tests/unit/ring/dynomite/ring_request.h"

namespace kvferry::ring::own_store_test {
namespace {

using call::FailureKind;
using Texts = std::vector<std::string>;

constexpr std::string_view kRefused =
    "-ERR Dynomite: Dynomite's current state does not allow this request\r\n";

class OwnStoreTest : public ::testing::Test {
 protected:
  test::Outcome& send(const std::vector<std::string>& words) {
    const RingRequest asked(words);
    test::Outcome& outcome = client_.make();
    target_.send(*outcome.call, asked.request());
    return outcome;
  }

  test::LoopRig rig_{test::kEpoll};
  call::CallPool calls_{rig_.budget};
  test::RecordingSink client_{calls_, *rig_.loop};
  FakeReplica store_;
  OwnStoreTarget target_{
      OwnStore{.target = store_, .protocol = StoreProtocol::Redis, .embedded = store_}};
};

TEST_F(OwnStoreTest, TellsFailuresInTheWordsOfTheRing) {
  test::Outcome& lost = send({"GET", "a"});
  store_.fail(call::outcome_unknown(FailureKind::Closed));
  EXPECT_EQ(lost.bytes, "-ERR Storage: Datastore refused connection\r\n");
  test::Outcome& refused = send({"GET", "a"});
  store_.fail(call::not_sent(FailureKind::Down));
  EXPECT_EQ(refused.bytes, lost.bytes);
  EXPECT_EQ(lost.failure, call::outcome_unknown(FailureKind::Closed));
  EXPECT_EQ(refused.failure, call::not_sent(FailureKind::Down));
  test::Outcome& other = send({"GET", "a"});
  store_.fail(call::not_sent(FailureKind::Rejected), "-ERR kvferry: not like this\r\n");
  EXPECT_EQ(other.bytes, "-ERR kvferry: not like this\r\n");
  test::Outcome& wrong = send({"GET", "a"});
  store_.answer("-WRONGTYPE no\r\n");
  EXPECT_EQ(wrong.bytes, "-WRONGTYPE no\r\n");
}

TEST_F(OwnStoreTest, OneLostServerOfAPoolIsAFailureOfTheStore) {
  const std::string partial = "-PARTIAL kvferry: DEL finished on 1 of 2 shards; first failure: ";
  test::Outcome& lost = send({"DEL", "a", "b"});
  store_.fail(call::outcome_unknown(FailureKind::Timeout),
              partial + "TIMEOUT kvferry: no reply\r\n");
  EXPECT_EQ(lost.bytes, "-ERR Storage: Datastore refused connection\r\n");
  test::Outcome& refused = send({"DEL", "a", "b"});
  store_.fail(call::outcome_unknown(FailureKind::Rejected), partial + "READONLY no\r\n");
  EXPECT_EQ(refused.bytes, partial + "READONLY no\r\n");
}

TEST_F(OwnStoreTest, OverloadKeepsItsTextInRedisAndIsAnOutageInMemcached) {
  constexpr call::Failure kOverload = call::not_sent(FailureKind::Overload);
  test::Outcome& redis = send({"GET", "a"});
  store_.fail(kOverload, "-OVERLOAD full\r\n");
  EXPECT_EQ(redis.bytes, "-OVERLOAD full\r\n");
  OwnStoreTarget target(
      OwnStore{.target = store_, .protocol = StoreProtocol::Memcache, .embedded = store_});
  test::Outcome& memcache = client_.send(target, "get a\r\n");
  store_.fail(kOverload, "SERVER_ERROR full\r\n");
  EXPECT_EQ(memcache.bytes, "SERVER_ERROR Storage: Datastore refused connection\r\n");
}

TEST_F(OwnStoreTest, AnOutageBehindAnotherKvferryIsAFailureOfTheStore) {
  test::Outcome& lost = send({"GET", "a"});
  store_.answer("-UNAVAIL kvferry: any words\r\n");
  EXPECT_EQ(lost.bytes, "-ERR Storage: Datastore refused connection\r\n");
  EXPECT_EQ(lost.failure, call::outcome_unknown(FailureKind::Down));
  test::Outcome& full = send({"GET", "a"});
  store_.answer("-OVERLOAD kvferry: any words\r\n");
  EXPECT_EQ(full.bytes, "-OVERLOAD kvferry: any words\r\n");
}

TEST_F(OwnStoreTest, LeavesARouteItsPlaceInTheCall) {
  const RingRequest asked({"SET", "a", "1"});
  test::Outcome& outcome = client_.make();
  outcome.call->outer_sink = &client_;
  target_.send(*outcome.call, asked.request());
  EXPECT_EQ(outcome.call->sink, &client_);
  store_.answer("+OK\r\n");
  EXPECT_EQ(outcome.bytes, "+OK\r\n");
}

TEST_F(OwnStoreTest, WritesWaitUntilTheNodeResumes) {
  target_.set_state(NodeState::WritesOnly);
  EXPECT_EQ(send({"GET", "a"}).bytes, kRefused);
  test::Outcome& first = send({"SET", "a", "1"});
  test::Outcome& second = send({"INCR", "a"});
  EXPECT_TRUE(store_.take().empty());
  EXPECT_FALSE(first.is_done);
  target_.set_state(NodeState::Resuming);
  EXPECT_EQ(store_.take(), (Texts{"SET a 1", "INCR a"}));
  store_.answer("+OK\r\n");
  store_.answer(":2\r\n");
  EXPECT_EQ(first.bytes + second.bytes, "+OK\r\n:2\r\n");
}

TEST_F(OwnStoreTest, NothingGoesThereInStandby) {
  target_.set_state(NodeState::WritesOnly);
  test::Outcome& waiting = send({"SET", "a", "1"});
  target_.set_state(NodeState::Standby);
  EXPECT_EQ(waiting.bytes, kRefused);
  EXPECT_EQ(send({"SET", "a", "1"}).bytes, kRefused);
  EXPECT_TRUE(store_.take().empty());
  target_.set_state(NodeState::Normal);
  send({"SET", "a", "1"});
  EXPECT_EQ(store_.take(), Texts{"SET a 1"});
  store_.answer("+OK\r\n");
}

TEST_F(OwnStoreTest, KeepsNoMoreThanItsLimit) {
  target_.set_state(NodeState::WritesOnly);
  const std::string large(kBacklogBytesMax - 1000, 'x');
  test::Outcome& first = send({"SET", "a", large});
  EXPECT_FALSE(first.is_done);
  EXPECT_EQ(send({"SET", "b", std::string(2000, 'y')}).bytes, kRefused);
  target_.shut();
  EXPECT_EQ(first.bytes, kRefused);
}

}  // namespace
}  // namespace kvferry::ring::own_store_test
