// Calls whose primary is replaced, or whose replica cannot serve them.
#include "tests/unit/proxy/pool/redis/redirects/redirect_rig.h"

namespace kvferry::pool::redirect_failover_test {
namespace {

using redirect_rig::kExec;
using redirect_rig::kMulti;
using redirect_rig::kReadOnly;

class RedirectFailoverTest : public redirect_rig::RedirectRig {
 protected:
  /// Answers the check with which a connection to the replica begins.
  void report_link(const std::string& status) {
    expect_received(1, resp({"INFO", "replication"}));
    reply(1, bulk("role:slave\r\nmaster_link_status:" + status +
                  "\r\nmaster_link_down_since_seconds:-1\r\n"));
  }
};

TEST_P(RedirectFailoverTest, AReplicaWithoutDataGetsNoReadAndStaysHealthy) {
  publish_replica();
  Outcome& read = run({"GET", "a"});
  report_link("down");
  expect_received(0, resp({"GET", "a"}));
  answer(0, ":1\r\n");
  expect_reply(read, ":1\r\n");
  EXPECT_EQ(fakes_[1]->received(), "");
  EXPECT_EQ(snapshot_->health[1]->failures(), 0U);
}

TEST_P(RedirectFailoverTest, AReadThatAReplicaCannotServeGoesToThePrimary) {
  publish_replica();
  Outcome& first = run({"GET", "a"});
  report_link("up");
  expect_received(1, resp({"GET", "a"}));
  answer(1, ":2\r\n");
  expect_reply(first, ":2\r\n");
  for (const char* const error : {"-LOADING Redis is loading the dataset in memory\r\n",
                                  "-MASTERDOWN Link with MASTER is down\r\n"}) {
    Outcome& read = run({"GET", "a"});
    expect_received(1, resp({"GET", "a"}));
    answer(1, error);
    expect_received(0, resp({"GET", "a"}));
    answer(0, ":1\r\n");
    expect_reply(read, ":1\r\n");
  }
}

TEST_P(RedirectFailoverTest, AReadOfALostReplicaDoesNotHangBehindAPausedLaterReply) {
  options_.retry_reads = false;
  publish_replica();
  const std::string value = bulk(test::pattern(300'000));
  Outcome& read = run({"GET", "a"});
  Outcome& later = run({"GETDEL", "b"});
  later.pauses_left = 1;
  report_link("up");
  expect_received(1, resp({"GET", "a"}));
  expect_received(0, resp({"GETDEL", "b"}));
  reply(0, value);
  ASSERT_TRUE(run_until([&] { return later.is_paused; }));
  fakes_[1]->stop();
  expect_received(0, resp({"GET", "a"}));
  reply(0, ":1\r\n");
  expect_reply(read, ":1\r\n");
  expect_reply(later, value);
}

TEST_P(RedirectFailoverTest, ANodeThatLeavesDuringARedirectIsDestroyedAfterIt) {
  publish({0});
  const std::weak_ptr<backend::BackendStats> left = pool_->backends().front()->shared_stats();
  Outcome& write = run({"INCR", "a"});
  expect_received(0, resp({"INCR", "a"}));
  answer(0, redirect("MOVED", 1));
  publish({1});
  expect_received(1, resp({"INCR", "a"}));
  EXPECT_FALSE(left.expired());
  reply(1, ":1\r\n");
  expect_reply(write, ":1\r\n");
  EXPECT_TRUE(run_until([&] { return left.expired(); }));
}

TEST_P(RedirectFailoverTest, AReplacedPrimaryGetsNoFurtherByte) {
  options_.topology.kind = TopologyKind::Sentinel;
  publish({0}, {1});
  Outcome& write = run({"INCR", "b"});
  Outcome& read = run({"GET", "a"});
  expect_received(0, resp({"INCR", "b"}) + resp({"GET", "a"}));
  Outcome& unsent = run({"SET", "a", "1"});
  publish({1}, {0});
  run({"SET", "a", "2"});
  expect_failure(write, "the primary was replaced; the command may have run", true);
  expect_received(1, resp({"GET", "a"}) + resp({"SET", "a", "1"}));
  reply(1, ":0\r\n:1\r\n");
  expect_received(1, resp({"SET", "a", "2"}));
  expect_reply(read, ":0\r\n");
  expect_reply(unsent, ":1\r\n");
  EXPECT_EQ(fakes_[0]->received(), "");
}

TEST_P(RedirectFailoverTest, AStalledLinkOfAReplacedPrimaryDoesNotSpoilItsNewLink) {
  publish({0}, {1});
  Outcome& unread = run({"GET", "a"});
  unread.pauses_left = 1;
  lane_ = 2;
  Outcome& behind = run({"GET", "b"});
  expect_received(0, resp({"GET", "a"}) + resp({"GET", "b"}));
  reply(0, bulk(test::pattern(3'000'000)));
  ASSERT_TRUE(run_until([&] { return unread.is_paused; }));
  publish({1}, {0});
  expect_received(1, resp({"GET", "b"}));
  reply(1, ":1\r\n");
  expect_reply(behind, ":1\r\n");
  EXPECT_EQ(fakes_[0]->peers.size(), 1U);
  publish({0}, {1});
  run({"GET", "b"});
  expect_received(0, resp({"GET", "b"}));
}

TEST_P(RedirectFailoverTest, ATransactionIsCutWhileItRestoresItsDatabase) {
  options_.topology.kind = TopologyKind::Sentinel;
  publish({0}, {1});
  Outcome& block = execute({{"SELECT", "3"}});
  expect_received(0, kMulti + resp({"SELECT", "3"}) + kExec + resp({"SELECT", "0"}));
  answer(0, "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
  expect_reply(block, "*1\r\n+OK\r\n");
  publish({1}, {0});
  EXPECT_TRUE(run_until([&] { return pool_->is_drained() && fakes_[0]->peers[0]->is_gone(); }));
  EXPECT_TRUE(fakes_[1]->peers.empty());
}

TEST_P(RedirectFailoverTest, CallsThatWaitForADeadPrimaryMoveToItsSuccessor) {
  publish({0}, {1});
  Outcome& before = run({"INCR", "a"});
  expect_received(0, resp({"INCR", "a"}));
  answer(0, ":1\r\n");
  expect_reply(before, ":1\r\n");
  Outcome& lost = run({"INCR", "a"});
  expect_received(0, resp({"INCR", "a"}));
  fakes_[0]->stop();
  expect_failure(lost, "may have run", true);
  Outcome& waiting = execute({{"INCR", "a"}});
  run({"GET", "a"});
  publish({1});
  expect_received(1, kMulti + resp({"INCR", "a"}) + kExec + resp({"GET", "a"}));
  publish({1});
  reply(1, "+OK\r\n+QUEUED\r\n*1\r\n:2\r\n");
  expect_reply(waiting, "*1\r\n:2\r\n");
}

TEST_P(RedirectFailoverTest, ReadOnlyWaitsForTheNewPrimary) {
  options_.topology.kind = TopologyKind::Sentinel;
  publish({0}, {1});
  Outcome& write = run({"SET", "a", "1"});
  expect_received(0, resp({"SET", "a", "1"}));
  answer(0, kReadOnly);
  EXPECT_EQ(layouts_.errors.size(), 1U);
  expect_silence(0);
  publish({1}, {0});
  expect_received(1, resp({"SET", "a", "1"}));
  answer(1, kReadOnly);
  expect_reply(write, kReadOnly);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectFailoverTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirect_failover_test
