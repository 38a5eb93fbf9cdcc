#include "pool/redis/redirects/redirector.h"

#include <algorithm>

#include "placement/key_hash.h"
#include "pool/redis/redirects/redirect_policy.h"
#include "tests/unit/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redirector_test {
namespace {

using backend::TopologyKind;
using test::Outcome;

const std::string kAsking = "*1\r\n$6\r\nASKING\r\n";
const std::string kMulti = "*1\r\n$5\r\nMULTI\r\n";
const std::string kExec = "*1\r\n$4\r\nEXEC\r\n";
const std::string kTryAgain = "-TRYAGAIN Multiple keys request during rehashing of slot\r\n";
const std::string kClusterDown = "-CLUSTERDOWN The cluster is down\r\n";
const std::string kAborted = "-EXECABORT Transaction discarded because of previous errors.\r\n";
const std::string kReadOnly = "-READONLY You can't write against a read only replica.\r\n";

class LayoutEvents final : public backend::PoolEvents {
 public:
  void on_backend_down(const backend::PoolOptions&, const placement::ServerOptions&) override {}
  void on_backend_failure(const backend::PoolOptions&, const placement::ServerOptions&,
                          const backend::Failure&) override {}
  void on_layout_outdated(const backend::PoolOptions&, const placement::ServerOptions&,
                          std::string_view error) override {
    errors.emplace_back(error);
  }
  std::vector<std::string> errors;
};

/// Three fake nodes. The slot of the key "a" belongs to the last shard, and all others to the
/// first.
class RedirectorTest : public RedisPoolRig {
 protected:
  using Nodes = std::vector<std::size_t>;

  RedirectorTest() {
    options_.topology.kind = TopologyKind::Cluster;
    options_.topology.tryagain_timeout = base::Millis(60'000);
    options_.restart_wait = base::Millis(60'000);
    start(3);
  }
  ~RedirectorTest() override {
    pool_->shut();
    pool_.reset();
  }

  std::shared_ptr<const PoolSnapshot> layout(const Nodes& primaries, const Nodes& others) {
    auto made = std::make_shared<PoolSnapshot>();
    made->options = options_;
    made->options.servers.clear();
    made->redis = redis_;
    for (const Nodes* nodes : {&primaries, &others}) {
      for (const std::size_t node : *nodes) {
        made->options.servers.push_back(snapshot_->options.servers[node]);
        made->addresses.push_back(snapshot_->addresses[node]);
        made->health.push_back(snapshot_->health[node]);
      }
    }
    made->shards.resize(primaries.size(), {.name = "main", .replicas = {}});
    for (std::size_t i = 0; has_replicas_ && i < others.size(); ++i) {
      made->shards.front().replicas.push_back(static_cast<std::uint32_t>(primaries.size() + i));
    }
    const auto slot = static_cast<std::uint16_t>(placement::cluster_slot("a"));
    std::vector<std::vector<placement::SlotRange>> slots(primaries.size());
    if (!primaries.empty()) {
      slots.front() = {{0, static_cast<std::uint16_t>(slot - 1)},
                       {static_cast<std::uint16_t>(slot + 1), 16383}};
      if (!has_gap_) {
        slots.back().push_back({slot, slot});
      }
    }
    made->placement = placement::Placement::make_cluster(slots);
    return made;
  }
  void publish(const Nodes& primaries, const Nodes& others = {}) {
    if (pool_ != nullptr) {
      pool_->apply(layout(primaries, others));
      return;
    }
    pool_ = std::make_unique<RedisPool>(
        PoolContext{.loop = loop(), .calls = calls_, .budget = rig_.budget, .events = layouts_},
        layout(primaries, others));
  }

  Outcome& run(const Words& words) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_request(words, [&](const redis::Request& request) {
      outcome.call->redis_command = request.command.id;
      pool_->send(*outcome.call, request);
    });
    return outcome;
  }
  Outcome& execute(const std::vector<Words>& requests) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_block(requests, [&](const redis::Block& block) { pool_->execute(*outcome.call, block); });
    return outcome;
  }
  std::string redirect(const std::string& word, std::size_t node,
                       std::string_view key = "a") const {
    return "-" + word + " " + std::to_string(placement::cluster_slot(key)) +
           " 127.0.0.1:" + std::to_string(fakes_[node]->address().port()) + "\r\n";
  }
  /// Sends `bytes` and waits until the pool has read them.
  void answer(std::size_t node, const std::string& bytes) {
    const auto received = [this] {
      std::uint64_t sum = 0;
      for (const auto& backend : pool_->backends()) {
        sum += backend->stats().bytes_received.get();
      }
      return sum;
    };
    const std::uint64_t before = received();
    reply(node, bytes);
    run_until([&] { return received() >= before + bytes.size(); });
  }
  /// Plays a node that has handed its keys over with ASK. A slow machine makes the pool ask again.
  void ask_until_followed(std::size_t from, std::size_t to, const std::string& request) {
    run_until([&] {
      if (fakes_[from]->received() == request) {
        fakes_[from]->peers.back()->take();
        reply(from, redirect("ASK", to));
      }
      return !fakes_[to]->received().empty();
    });
    expect_received(to, kAsking + request);
  }
  void expect_silence(std::size_t node) {
    rig_.run_for(base::Millis(20));
    EXPECT_EQ(fakes_[node]->received(), "");
  }
  void expect_reply(Outcome& outcome, std::string_view bytes) {
    ASSERT_TRUE(wait_for(outcome));
    EXPECT_EQ(outcome.bytes, bytes);
  }
  void expect_failure(Outcome& outcome, std::string_view text, bool may_have_run) {
    ASSERT_TRUE(wait_for(outcome));
    EXPECT_NE(outcome.bytes.find(text), std::string::npos) << outcome.bytes;
    EXPECT_TRUE(outcome.failure);
    EXPECT_EQ(outcome.failure.may_have_run, may_have_run);
  }

  /// Node 0 is the primary, and node 1 is its replica, which serves reads.
  void publish_replica() {
    options_.topology.kind = TopologyKind::Sentinel;
    options_.reads.policy = backend::ReadPolicy::PreferReplica;
    has_replicas_ = true;
    publish({0}, {1});
  }

  LayoutEvents layouts_;
  bool has_replicas_ = false;  // The nodes without slots replicate the first shard.
  bool has_gap_ = false;       // The slot of "a" has no owner.
};

TEST_P(RedirectorTest, NewRequestsWaitForRedirectedOnesButOtherClientsDoNot) {
  publish({0}, {1});
  Outcome& first = run({"SET", "a", "1"});
  Outcome& second = run({"SET", "a", "2"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
  answer(0, redirect("MOVED", 1));
  Outcome& third = run({"GET", "b"});
  lane_ = 2;
  Outcome& other = run({"GET", "c"});
  expect_received(0, resp({"GET", "c"}));
  expect_silence(1);
  answer(0, redirect("MOVED", 1) + ":7\r\n");
  expect_reply(other, ":7\r\n");
  expect_received(1, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
  expect_silence(0);
  answer(1, ":1\r\n:2\r\n");
  expect_received(0, resp({"GET", "b"}));
  answer(0, ":3\r\n");
  expect_reply(first, ":1\r\n");
  expect_reply(second, ":2\r\n");
  expect_reply(third, ":3\r\n");
  EXPECT_EQ(redis_->counts.get(RedisEvent::Moved), 2U);
  EXPECT_FALSE(layouts_.errors.empty());
  EXPECT_TRUE(pool_->is_drained());
}

TEST_P(RedirectorTest, ASnapshotDoesNotLetRequestsOvertakeThoseAtTheOldOwner) {
  publish({0}, {1});
  Outcome& first = run({"SET", "a", "1"});
  expect_received(0, resp({"SET", "a", "1"}));
  publish({0, 1});
  Outcome& second = run({"SET", "a", "2"});
  expect_silence(1);
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"SET", "a", "1"}));
  answer(1, ":1\r\n");
  expect_received(1, resp({"SET", "a", "2"}));
  answer(1, ":2\r\n");
  expect_reply(first, ":1\r\n");
  expect_reply(second, ":2\r\n");
}

TEST_P(RedirectorTest, AskIsFollowedWithAskingAndChangesNoRoute) {
  publish({0}, {1});
  Outcome& first = run({"GET", "a"});
  ask_until_followed(0, 1, resp({"GET", "a"}));
  answer(1, "+OK\r\n:1\r\n");
  expect_reply(first, ":1\r\n");
  run({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
}

TEST_P(RedirectorTest, AnOldAskIsNotFollowed) {
  publish({0}, {1});
  run({"SET", "a", "1"});
  run({"GET", "b"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"GET", "b"}));
  answer(0, redirect("ASK", 1));
  rig_.run_for(2 * kAskAgeMax);
  answer(0, ":1\r\n");
  expect_received(0, resp({"SET", "a", "1"}));
  EXPECT_EQ(fakes_[1]->received(), "");
}

TEST_P(RedirectorTest, CallsOfOneSlotGoToOneNodeAtATime) {
  publish({0}, {1, 2});
  run({"SET", "a", "1"});
  run({"SET", "a", "2"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
  answer(0, redirect("MOVED", 1) + redirect("MOVED", 2));
  expect_received(1, resp({"SET", "a", "1"}));
  expect_silence(2);
  answer(1, redirect("MOVED", 2));
  expect_received(2, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
}

TEST_P(RedirectorTest, AWriteThatWasOvertakenOnItsKeyFails) {
  publish({0}, {1});
  Outcome& overtaken = run({"SET", "a", "1"});
  run({"SET", "{a}2", "1"});
  Outcome& later = run({"GET", "a"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"SET", "{a}2", "1"}) + resp({"GET", "a"}));
  answer(0, redirect("MOVED", 1) + redirect("MOVED", 1) + ":0\r\n");
  expect_failure(overtaken, "did not run", false);
  expect_reply(later, ":0\r\n");
  expect_received(1, resp({"SET", "{a}2", "1"}));
}

TEST_P(RedirectorTest, AWriteIsNotResentAfterALaterFlush) {
  publish({0}, {1});
  Outcome& write = run({"SET", "a", "1"});
  run({"FLUSHDB"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"FLUSHDB"}));
  answer(0, redirect("MOVED", 1) + "+OK\r\n");
  expect_failure(write, "did not run", false);
}

TEST_P(RedirectorTest, TryAgainIsRepeatedBeforeLaterRequests) {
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

TEST_P(RedirectorTest, TryAgainIsPassedOnAfterItsTimeout) {
  options_.topology.tryagain_timeout = base::Millis(30);
  fakes_[0]->on_input = [](test::Peer& peer) {
    peer.take();
    peer.send(kTryAgain);
  };
  publish({0});
  expect_reply(run({"RENAME", "a", "{a}2"}), kTryAgain);
}

TEST_P(RedirectorTest, KeysOfOneSlotStayInOneCommandAfterTryAgain) {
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

TEST_P(RedirectorTest, SplitsBySlotAndRepeatsOnlyTheDeclinedPart) {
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

TEST_P(RedirectorTest, ClusterDownIsRetriedForClusterdownWait) {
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

TEST_P(RedirectorTest, ASlotWithoutAnOwnerIsAwaitedForRestartWait) {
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

TEST_P(RedirectorTest, AReadThatAReplicaCannotServeGoesToThePrimary) {
  publish_replica();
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

TEST_P(RedirectorTest, AReadOfALostReplicaDoesNotHangBehindAPausedLaterReply) {
  options_.retry_reads = false;
  publish_replica();
  const std::string value = bulk(test::pattern(300'000));
  Outcome& read = run({"GET", "a"});
  Outcome& later = run({"GETDEL", "b"});
  later.pauses_left = 1;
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

TEST_P(RedirectorTest, OneShardStillRefusesKeysOfTwoSlots) {
  publish({0});
  EXPECT_TRUE(run({"RENAME", "a", "b"}).bytes.starts_with("-CROSSSLOT"));
  EXPECT_NE(execute({{"GET", "a"}, {"GET", "b"}}).bytes.find("CROSSSLOT"), std::string::npos);
  EXPECT_EQ(run({"MOVE", "a", "1"}).bytes, "-ERR MOVE is not allowed in cluster mode\r\n");
}

TEST_P(RedirectorTest, GivesUpAfterTheRedirectLimit) {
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

TEST_P(RedirectorTest, WaitsForASnapshotThatHasTheNode) {
  publish({0});
  run({"SET", "a", "1"});
  expect_received(0, resp({"SET", "a", "1"}));
  answer(0, redirect("MOVED", 1));
  expect_silence(1);
  publish({0}, {1});
  expect_received(1, resp({"SET", "a", "1"}));
}

TEST_P(RedirectorTest, WaitsAndMemoryAreBounded) {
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

TEST_P(RedirectorTest, AStreamedRequestWaitsForTheFirstLayoutAndFollowsARedirect) {
  publish({});
  const std::string value = test::pattern(100'000) + "\r\n";
  const std::string head = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$100000\r\n";
  Outcome& set = send_as({"SET", "a"}, head, 3);
  ASSERT_TRUE(set.call->body_waits);
  publish({0}, {1});
  ASSERT_TRUE(run_until([&] { return set.body_resumes != 0; }));
  set.call->body_sink->on_body(*set.call, value, true);
  expect_received(0, head + value);
  answer(0, redirect("MOVED", 1));
  expect_received(1, head + value);
  answer(1, "+OK\r\n");
  expect_reply(set, "+OK\r\n");
}

TEST_P(RedirectorTest, ATransactionIsRepeatedWhole) {
  publish({0}, {1, 2});
  const std::string sent = kMulti + resp({"PING"}) + resp({"INCR", "a"}) + kExec;
  Outcome& block = execute({{"PING"}, {"INCR", "a"}});
  expect_received(0, sent);
  answer(0, "+OK\r\n+QUEUED\r\n" + redirect("MOVED", 1) + kAborted);
  expect_received(1, sent);
  answer(1, "+OK\r\n+QUEUED\r\n+QUEUED\r\n" + redirect("MOVED", 2));
  expect_received(2, sent);
  answer(2, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+PONG\r\n:1\r\n");
  expect_reply(block, "*2\r\n+PONG\r\n:1\r\n");
}

TEST_P(RedirectorTest, CommandsThatRanOutsideTheirTransactionAreNotRepeated) {
  publish({0}, {1});
  Outcome& block = execute({{"INCR", "a"}, {"INCR", "a"}});
  expect_received(0, kMulti + resp({"INCR", "a"}) + resp({"INCR", "a"}) + kExec);
  answer(0, "-NOPERM multi\r\n:1\r\n" + redirect("MOVED", 1) + "-ERR EXEC without MULTI\r\n");
  expect_failure(block, "may have run", true);
  expect_silence(1);
}

TEST_P(RedirectorTest, AScriptFollowsOnlyARedirectThatItsNodeConfirms) {
  publish({0}, {1});
  const Words eval = {"EVAL", "script", "1", "a", "argument"};
  const std::string probe = resp({"EVAL", "return 0", "1", "a"});
  Outcome& other_slot = run(eval);
  expect_received(0, resp(eval));
  answer(0, redirect("MOVED", 1, "b"));
  expect_reply(other_slot, redirect("MOVED", 1, "b"));

  Outcome& forged = run(eval);
  expect_received(0, resp(eval));
  answer(0, redirect("MOVED", 1));
  expect_received(0, probe);
  answer(0, ":0\r\n");
  expect_failure(forged, "may have run", true);
  expect_silence(1);

  const std::string sha = ScriptDigest::of("script").text();
  const Words by_name = {"EVALSHA", sha, "1", "a", "argument"};
  Outcome& real = run(by_name);
  expect_received(0, resp({"SCRIPT", "LOAD", "script"}) + resp(by_name));
  answer(0, bulk(sha) + redirect("MOVED", 1));
  expect_received(0, resp({"EVALSHA", std::string(40, '0'), "1", "a"}));
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"eval", "script", "1", "a", "argument"}));
  answer(1, ":5\r\n");
  expect_reply(real, ":5\r\n");
}

TEST_P(RedirectorTest, APausedLaterReplyDoesNotBlockARedirectedCall) {
  publish({0, 1});
  const std::string value = bulk(test::pattern(300'000));
  Outcome& first = run({"GET", "a"});
  Outcome& second = run({"GET", "b"});
  second.pauses_left = 1;
  expect_received(1, resp({"GET", "a"}));
  expect_received(0, resp({"GET", "b"}));
  reply(0, value);
  ASSERT_TRUE(run_until([&] { return second.is_paused; }));
  reply(1, redirect("MOVED", 0));
  expect_received(0, resp({"GET", "a"}));
  reply(0, ":1\r\n");
  expect_reply(first, ":1\r\n");
  expect_reply(second, value);
}

TEST_P(RedirectorTest, FinishedRepliesThatWereNotReadCountTowardsTheBufferLimit) {
  options_.redis.max_merge_bytes = 1'500'000;
  publish({0, 1});
  const std::string value = bulk(test::pattern(1'000'000));
  Outcome& first = run({"GET", "a"});
  Outcome& fits = run({"GET", "b"});
  Outcome& exceeds = run({"GET", "b"});
  fits.pauses_left = exceeds.pauses_left = 1;
  expect_received(1, resp({"GET", "a"}));
  expect_received(0, resp({"GET", "b"}) + resp({"GET", "b"}));
  answer(1, redirect("MOVED", 0));
  reply(0, value + value);
  expect_reply(fits, value);
  ASSERT_TRUE(wait_for(exceeds));
  EXPECT_TRUE(exceeds.is_broken);
  expect_received(0, resp({"GET", "a"}));
  answer(0, ":1\r\n");
  expect_reply(first, ":1\r\n");
}

TEST_P(RedirectorTest, ALoneReplyKeepsItsBackPressure) {
  publish({0}, {1});
  const std::string value = bulk(test::pattern(3'000'000));
  Outcome& get = run({"GET", "a"});
  get.pauses_left = 1;
  expect_received(0, resp({"GET", "a"}));
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"GET", "a"}));
  reply(1, value);
  ASSERT_TRUE(run_until([&] { return get.is_paused; }));
  rig_.run_for(base::Millis(50));
  ASSERT_FALSE(get.is_done);
  sink_.resume(get);
  expect_reply(get, value);
}

TEST_P(RedirectorTest, AReplacedPrimaryGetsNoFurtherByte) {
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

TEST_P(RedirectorTest, AStalledLinkOfAReplacedPrimaryDoesNotSpoilItsNewLink) {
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

TEST_P(RedirectorTest, ATransactionIsCutWhileItRestoresItsDatabase) {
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

TEST_P(RedirectorTest, CallsThatWaitForADeadPrimaryMoveToItsSuccessor) {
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

TEST_P(RedirectorTest, ReadOnlyWaitsForTheNewPrimary) {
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

TEST_P(RedirectorTest, AStaticPoolPassesRedirectsOnAndReportsThem) {
  options_.topology.kind = TopologyKind::Fixed;
  publish({0}, {1});
  Outcome& get = run({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
  answer(0, redirect("MOVED", 1));
  expect_reply(get, redirect("MOVED", 1));
  EXPECT_EQ(layouts_.errors.size(), 1U);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectorTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirector_test
