// TRYAGAIN, CLUSTERDOWN and unknown owners, and the limits on waiting for them.
#include "tests/unit/proxy/pool/redis/redirects/redirect_rig.h"

namespace kvferry::pool::redirect_retries_test {
namespace {

using redirect_rig::kClusterDown;
using redirect_rig::kTryAgain;

class RedirectRetriesTest : public redirect_rig::RedirectRig {};

TEST_P(RedirectRetriesTest, TryAgainIsRepeatedBeforeLaterRequests) {
  publish({0});
  Outcome& rename = run({"RENAME", "a", "{a}2"});
  expect_received(0, resp({"RENAME", "a", "{a}2"}));
  answer(0, kTryAgain);
  run({"GET", "a"});
  expect_received(0, resp({"RENAME", "a", "{a}2"}));
  answer(0, "+OK\r\n");
  expect_reply(rename, "+OK\r\n");
  expect_received(0, resp({"GET", "a"}));
  EXPECT_EQ(redis_->counts.get(RedisEvent::TriedAgain), 1U);
}

TEST_P(RedirectRetriesTest, TryAgainIsPassedOnAfterItsTimeout) {
  options_.topology.tryagain_timeout = base::Millis(30);
  fakes_[0]->on_input = [](test::Peer& peer) {
    peer.take();
    peer.send(kTryAgain);
  };
  publish({0});
  expect_reply(run({"RENAME", "a", "{a}2"}), kTryAgain);
}

TEST_P(RedirectRetriesTest, KeysOfOneSlotStayInOneCommandAfterTryAgain) {
  publish({0});
  for (const Words& words : {Words{"MSET", "a", "1", "{a}2", "2"}, Words{"DEL", "a", "{a}2"},
                             Words{"MGET", "a", "{a}2"}}) {
    Outcome& outcome = run(words);
    expect_received(0, resp(words));
    answer(0, kTryAgain);
    expect_received(0, resp(words));
    answer(0, ":2\r\n");
    expect_reply(outcome, ":2\r\n");
  }
}

TEST_P(RedirectRetriesTest, SplitsBySlotAndRepeatsOnlyTheDeclinedPart) {
  publish({0}, {1});
  Outcome& mget = run({"MGET", "a", "b", "{a}2"});
  expect_received(0, resp({"MGET", "a", "{a}2"}) + resp({"MGET", "b"}));
  answer(0, kTryAgain + "*1\r\n:2\r\n");
  expect_received(0, resp({"MGET", "a", "{a}2"}));
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"MGET", "a", "{a}2"}));
  answer(1, "*2\r\n:1\r\n:3\r\n");
  expect_reply(mget, "*3\r\n:1\r\n:2\r\n:3\r\n");
}

TEST_P(RedirectRetriesTest, ClusterDownIsRetriedForClusterdownWait) {
  int attempts = 0;
  int refusals = 2;
  fakes_[0]->on_input = [&](test::Peer& peer) {
    peer.take();
    peer.send(++attempts <= refusals ? kClusterDown : ":1\r\n");
  };
  options_.topology.clusterdown_wait = base::Millis(0);
  publish({0});
  expect_reply(run({"INCR", "a"}), kClusterDown);
  EXPECT_EQ(attempts, 1);

  options_.topology.clusterdown_wait = base::Millis(60'000);
  publish({0});
  expect_reply(run({"INCR", "a"}), ":1\r\n");
  EXPECT_EQ(attempts, 3);

  refusals = 1000;
  options_.topology.clusterdown_wait = base::Millis(30);
  publish({0});
  expect_reply(run({"INCR", "a"}), kClusterDown);
  EXPECT_GT(attempts, 4);
}

TEST_P(RedirectRetriesTest, ASlotWithoutAnOwnerIsAwaitedForRestartWait) {
  has_gap_ = true;
  publish({0});
  Outcome& early = run({"INCR", "a"});
  lane_ = 2;
  Outcome& other = run({"GET", "b"});
  expect_received(0, resp({"GET", "b"}));
  answer(0, ":7\r\n");
  expect_reply(other, ":7\r\n");
  has_gap_ = false;
  publish({0, 1});
  expect_received(1, resp({"INCR", "a"}));
  answer(1, ":1\r\n");
  expect_reply(early, ":1\r\n");

  has_gap_ = true;
  options_.restart_wait = base::Millis(20);
  publish({0});
  expect_failure(run({"INCR", "a"}), "no known node serves hash slot 15495", false);
}

TEST_P(RedirectRetriesTest, GivesUpAfterTheRedirectLimit) {
  int attempts = 0;
  for (const std::size_t node : {0U, 1U}) {
    fakes_[node]->on_input = [&, node](test::Peer& peer) {
      ++attempts;
      peer.take();
      peer.send(redirect("MOVED", 1 - node));
    };
  }
  publish({0}, {1});
  expect_failure(run({"SET", "a", "1"}), "gave up after 5 redirects", false);
  EXPECT_EQ(attempts, 6);
  EXPECT_EQ(redis_->counts.get(RedisEvent::RedirectFailed), 1U);
}

TEST_P(RedirectRetriesTest, WaitsForASnapshotThatHasTheNode) {
  publish({0});
  run({"SET", "a", "1"});
  expect_received(0, resp({"SET", "a", "1"}));
  answer(0, redirect("MOVED", 1));
  expect_silence(1);
  publish({0}, {1});
  expect_received(1, resp({"SET", "a", "1"}));
}

TEST_P(RedirectRetriesTest, WaitsAndMemoryAreBounded) {
  options_.topology.tryagain_timeout = options_.restart_wait = base::Millis(20);
  options_.max_queue_bytes = 100;
  publish({});
  Outcome& early = run({"GET", "a"});
  expect_failure(run({"GET", "a"}), "-OVERLOAD", false);
  expect_failure(early, "has not found its servers", false);
  publish({0});
  Outcome& lost = run({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
  options_.queue_timeout = base::Millis(20);
  publish({0});
  answer(0, redirect("MOVED", 1));
  expect_failure(lost, "no known node", false);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectRetriesTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirect_retries_test
