#include "ring/service/coordinator.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/loop_rig.h"
#include "tests/support/recording_sink.h"
#include "tests/unit/proxy/route/redis_rig.h"
#include "tests/unit/ring/dynomite/fake_replica.h"
#include "tests/unit/ring/dynomite/ring_request.h"
#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::coordinator_test {
namespace {

using Texts = std::vector<std::string>;

/// Two datacenters: the own one with racks a and b of two nodes each, another with racks x and y.
const std::vector<RingNode> kNodes = [] {
  std::vector<RingNode> nodes;
  const auto add = [&](std::string datacenter, std::string rack, std::string_view token,
                       std::string name) {
    nodes.push_back(
        {std::move(datacenter), std::move(rack), {*parse_token(token)}, std::move(name)});
  };
  add("east", "a", "0", "a1");
  add("east", "a", "2147483648", "a2");
  add("east", "b", "0", "b1");
  add("east", "b", "2147483648", "b2");
  add("west", "x", "0", "x1");
  add("west", "y", "0", "y1");
  return nodes;
}();
// Places of the nodes above.
constexpr std::uint32_t kA1 = 0;
constexpr std::uint32_t kA2 = 1;
constexpr std::uint32_t kB2 = 3;
constexpr std::uint32_t kX1 = 4;
constexpr std::uint32_t kY1 = 5;

class FakeNodes final : public RingNodes {
 public:
  std::span<const Failure> failures(bool /*is_write*/) const override { return down; }
  call::Target& target(std::uint32_t node, bool is_forward) override {
    return is_forward ? forwards[node] : stores[node];
  }

  std::array<FakeReplica, 6> stores;
  std::array<FakeReplica, 6> forwards;
  std::vector<Failure> down = std::vector<Failure>(6, Failure::None);
};

class CoordinatorTest : public ::testing::Test {
 protected:
  void start(const Levels& levels) {
    coordinator_ =
        std::make_unique<Coordinator>(calls_, RingView(make_ring({}, kNodes), kA1), nodes_, levels);
  }
  test::Outcome& send(std::string_view text) {
    route::Asked asked(text);
    test::Outcome& outcome = client_.make();
    coordinator_->send(*outcome.call, asked.request());
    asked.spoil();
    return outcome;
  }
  /// A key of the group whose copy in rack a is at `node`, and others like it by `number`.
  std::string key_at(std::uint32_t node, int number = 0) const {
    const auto ring = make_ring({}, kNodes);
    for (int at = 0;; ++at) {
      std::string key = "k" + std::to_string(at);
      if (ring->owners(ring->group_of(key))[0] == node && number-- == 0) {
        return key;
      }
    }
  }

  test::LoopRig rig_{test::kEpoll};
  call::CallPool calls_{rig_.budget};
  test::RecordingSink client_{calls_, *rig_.loop};
  FakeNodes nodes_;
  std::unique_ptr<Coordinator> coordinator_;
};

TEST_F(CoordinatorTest, ReadsFromTheOwnRackAndFallsOver) {
  start({});
  const std::string key = key_at(kA2);
  test::Outcome& read = send("GET " + key);
  EXPECT_EQ(nodes_.stores[kA2].take(), Texts{"GET " + key});
  nodes_.stores[kA2].fail(to_call_failure(Failure::Declined),
                          "-ERR Storage: Datastore refused connection\r\n");
  EXPECT_EQ(nodes_.stores[kB2].take(), Texts{"GET " + key});
  nodes_.stores[kB2].answer("$1\r\nv\r\n");
  EXPECT_EQ(read.bytes, "$1\r\nv\r\n");
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(CoordinatorTest, AReadDoesNotFailOverBehindALaterWriteOfItsKey) {
  start({});
  const std::string key = key_at(kA2);
  const std::string other = key_at(kA2, 1);
  test::Outcome& overtaken = send("GET " + key);
  test::Outcome& unrelated = send("GET " + other);
  // The membership changes between the reads and the write.
  const std::unique_ptr<Coordinator> previous = std::move(coordinator_);
  start({});
  coordinator_->share_pending_reads(*previous);
  send("DEL " + key);
  for (int request = 0; request < 3; ++request) {
    nodes_.stores[kA2].fail(to_call_failure(Failure::Lost));
  }
  EXPECT_EQ(nodes_.stores[kB2].take(), (Texts{"DEL " + key, "GET " + other}));
  nodes_.stores[kB2].answer(":1\r\n");
  nodes_.stores[kB2].answer("$1\r\nv\r\n");
  nodes_.forwards[kX1].answer(":1\r\n");
  EXPECT_EQ(overtaken.bytes, redis_error(text_of(Failure::Lost)));
  EXPECT_EQ(unrelated.bytes, "$1\r\nv\r\n");
}

TEST_F(CoordinatorTest, AScanStaysWithTheReplicaThatAnsweredItsFirstPage) {
  start({});
  const std::string key = key_at(kA2);
  test::Outcome& first = send("SSCAN " + key + " 0");
  nodes_.stores[kA2].fail(to_call_failure(Failure::Lost));
  nodes_.stores[kB2].answer("*2\r\n$1\r\n6\r\n*0\r\n");
  nodes_.stores[kA2].take();
  nodes_.stores[kB2].take();
  const std::size_t begin = first.bytes.find('\n', first.bytes.find('$')) + 1;
  const std::string cursor = first.bytes.substr(begin, first.bytes.find('\r', begin) - begin);

  test::Outcome& second = send("SSCAN " + key + " " + cursor + " COUNT 5");
  EXPECT_EQ(nodes_.stores[kB2].take(), Texts{"SSCAN " + key + " 6 COUNT 5"});
  nodes_.stores[kB2].fail(to_call_failure(Failure::Lost));
  EXPECT_EQ(second.bytes, redis_error(text_of(Failure::Lost)));
  EXPECT_EQ(send("SSCAN " + key + " 6").bytes, redis_error(kForeignCursorText));
  EXPECT_TRUE(nodes_.stores[kA2].take().empty());
}

TEST_F(CoordinatorTest, WritesToAllRacksAndOnceToTheOtherDatacenter) {
  start({});
  const std::string key = key_at(kA1);
  test::Outcome& write = send("SET " + key + " v");
  EXPECT_EQ(nodes_.stores[kA1].take().size(), 1U);
  EXPECT_EQ(nodes_.stores[2].take().size(), 1U);
  EXPECT_EQ(nodes_.forwards[kX1].take(), Texts{"SET " + key + " v"});
  EXPECT_TRUE(nodes_.forwards[kY1].take().empty());
  nodes_.stores[kA1].answer("+OK\r\n");
  EXPECT_EQ(write.bytes, "+OK\r\n");
  EXPECT_FALSE(coordinator_->is_idle());
  nodes_.stores[2].answer("+OK\r\n");
  nodes_.forwards[kX1].answer("+OK\r\n");
  EXPECT_TRUE(coordinator_->is_idle());
  EXPECT_EQ(coordinator_->counts().missed_writes, 0U);
}

TEST_F(CoordinatorTest, KeepsTheLaneForAStandInThatIsAskedAfterTheAnswer) {
  start({});
  route::Asked asked("SET " + key_at(kA1) + " v");
  test::Outcome& write = client_.make();
  write.call->origin.client = 7;
  coordinator_->send(*write.call, asked.request());
  nodes_.stores[kA1].answer("+OK\r\n");
  nodes_.stores[2].answer("+OK\r\n");
  EXPECT_EQ(write.bytes, "+OK\r\n");
  nodes_.forwards[kX1].fail(to_call_failure(Failure::NotConnected));
  EXPECT_EQ(nodes_.forwards[kY1].last_lane, 7U);
  nodes_.forwards[kY1].answer("+OK\r\n");
}

TEST_F(CoordinatorTest, RewordingAnErrorDoesNotChangeTheQuorum) {
  start({.write = Consistency::DcQuorum});
  const std::string request = "INCR " + key_at(kA1);
  for (const std::string& text :
       {redis_error(text_of(Failure::NotConnected)), redis_error(text_of(Failure::Lost)),
        std::string("-REWORDED\r\n")}) {
    for (const bool may_have_run : {false, true}) {
      SCOPED_TRACE(text + (may_have_run ? "may have run" : "not sent"));
      const call::Failure failure{.kind = call::FailureKind::Closed, .may_have_run = may_have_run};
      test::Outcome& write = send(request);
      nodes_.stores[kA1].answer(":1\r\n");
      nodes_.stores[2].fail(failure, text);
      EXPECT_EQ(write.bytes,
                redis_error(text_of(may_have_run ? Failure::Lost : Failure::NotConnected)));
      // Another node may forward the write only if the first one cannot have run it.
      nodes_.forwards[kX1].fail(failure, text);
      ASSERT_EQ(nodes_.forwards[kY1].take().size(), may_have_run ? 0U : 1U);
      if (!may_have_run) {
        nodes_.forwards[kY1].answer(":1\r\n");
      }
      EXPECT_TRUE(coordinator_->is_idle());
    }
  }
}

TEST_F(CoordinatorTest, AFailedWriteMayHaveRunIfAnyReplicaMayHaveRunIt) {
  start({.write = Consistency::DcQuorum});
  nodes_.down[kX1] = nodes_.down[kY1] = Failure::Down;
  constexpr call::Failure kRefused = call::not_sent(call::FailureKind::ConnectRefused);
  test::Outcome& racing = send("INCR " + key_at(kA2));
  nodes_.down[kB2] = Failure::NotConnected;
  test::Outcome& lone = send("INCR " + key_at(kA2));
  // The quorum is lost with the first failure, while the other replica is still working.
  nodes_.stores[kA2].fail(kRefused);
  EXPECT_EQ(racing.failure, call::outcome_unknown(call::FailureKind::ConnectRefused));
  nodes_.stores[kB2].fail(kRefused);
  nodes_.stores[kA2].fail(kRefused);
  EXPECT_TRUE(lone.failure.may_have_run) << "it was decided while a replica had the request";
  nodes_.down[kA2] = Failure::NotConnected;
  EXPECT_EQ(send("INCR " + key_at(kA2)).failure, kRefused);
}

TEST_F(CoordinatorTest, AReadThatNoReplicaReceivedIsNotSent) {
  start({});
  constexpr call::Failure kDown = call::not_sent(call::FailureKind::Down);
  test::Outcome& read = send("GET " + key_at(kA2));
  nodes_.stores[kA2].fail(kDown);
  nodes_.stores[kB2].fail(kDown);
  EXPECT_EQ(read.failure, kDown);
}

TEST_F(CoordinatorTest, CopiesSpopAsSremBeforeLaterRequests) {
  start({.write = Consistency::DcSafeQuorum});
  const std::string key = key_at(kA1);
  nodes_.stores[2].answer_at_once = nodes_.forwards[kX1].answer_at_once = ":1\r\n";
  test::Outcome& pop = send("SPOP " + key);
  send("SADD " + key + " m");
  EXPECT_TRUE(nodes_.stores[2].take().empty());
  nodes_.stores[kA1].answer("$1\r\nm\r\n");
  EXPECT_EQ(nodes_.stores[2].take(), (Texts{"SREM " + key + " m", "SADD " + key + " m"}));
  nodes_.stores[kA1].answer(":0\r\n");
  EXPECT_EQ(pop.bytes, "$1\r\nm\r\n");
  nodes_.stores[kA1].answer(":1\r\n");
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(CoordinatorTest, FailsSpopWithoutTheCopyThatPicksOrWithoutAQuorum) {
  start({.write = Consistency::DcSafeQuorum});
  nodes_.stores[kA1].answer_at_once = "$1\r\nm\r\n";
  std::ranges::fill(nodes_.down, Failure::NotConnected);
  nodes_.down[kA1] = Failure::None;
  EXPECT_TRUE(send("SPOP " + key_at(kA1)).bytes.starts_with("-ERR"));
  EXPECT_TRUE(send("SPOP " + key_at(kA2)).bytes.starts_with("-ERR"));
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(CoordinatorTest, CountsWhatACopyHasMissed) {
  start({});
  nodes_.down[2] = Failure::NotConnected;
  nodes_.down[kX1] = nodes_.down[kY1] = Failure::Down;
  test::Outcome& write = send("SET " + key_at(kA1) + " v");
  nodes_.stores[kA1].answer("+OK\r\n");
  EXPECT_EQ(write.bytes, "+OK\r\n");
  EXPECT_EQ(coordinator_->counts().missed_writes, 2U);
}

TEST_F(CoordinatorTest, CutsCommandsUpByOwnerAndDecidesEachKey) {
  start({.read = Consistency::DcSafeQuorum});
  const std::string first = key_at(kA1);
  const std::string second = key_at(kA2);
  const std::string third = key_at(kA1, 1);
  test::Outcome& read = send("MGET " + first + " " + second + " " + third);
  EXPECT_EQ(nodes_.stores[kA1].take(), Texts{"MGET " + first + " " + third});
  EXPECT_EQ(nodes_.stores[2].take(), Texts{"MGET " + first + " " + third});
  EXPECT_EQ(nodes_.stores[kA2].take(), Texts{"MGET " + second});
  EXPECT_EQ(nodes_.stores[kB2].take(), Texts{"MGET " + second});
  nodes_.stores[kA1].answer("*2\r\n:1\r\n:3\r\n");
  nodes_.stores[2].answer("*2\r\n:1\r\n:3\r\n");
  nodes_.stores[kA2].answer("*1\r\n:2\r\n");
  nodes_.stores[kB2].answer("*1\r\n:2\r\n");
  EXPECT_EQ(read.bytes, "*3\r\n:1\r\n:2\r\n:3\r\n");
}

TEST_F(CoordinatorTest, SaysTheFirstErrorWhenAPartFails) {
  start({});
  nodes_.down[kA2] = Failure::NotConnected;
  test::Outcome& write = send("DEL " + key_at(kA1) + " " + key_at(kA2));
  nodes_.stores[kA1].answer(":1\r\n");
  EXPECT_EQ(write.bytes, "-ERR Peer: Peer Node is not connected\r\n");
  for (FakeReplica* other : {&nodes_.stores[2], &nodes_.stores[kB2]}) {
    other->answer(":1\r\n");
  }
  nodes_.forwards[kX1].answer(":1\r\n");
  nodes_.forwards[kX1].answer(":1\r\n");
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(CoordinatorTest, RefusesWhatNoNodeHasAltogether) {
  start({});
  const std::string keys = key_at(kA1) + " " + key_at(kA2);
  EXPECT_EQ(send("EVAL return 2 " + keys).bytes,
            "-ERR Dynomite: Keys in the script cannot span multiple nodes\r\n");
  EXPECT_EQ(send("SUNION " + keys).bytes,
            "-CROSSSLOT Keys in request don't hash to the same slot\r\n");
}

TEST_F(CoordinatorTest, TellsAllNodesOfScriptsAndGivesTheOwnReply) {
  start({});
  nodes_.down[kB2] = Failure::NotConnected;
  test::Outcome& load = send("SCRIPT LOAD x");
  for (const std::uint32_t node : {kA2, 2U, kX1, kY1}) {
    nodes_.stores[node].answer("$1\r\no\r\n");
  }
  EXPECT_FALSE(load.is_done);
  nodes_.stores[kA1].answer("$1\r\ns\r\n");
  EXPECT_EQ(load.bytes, "$1\r\ns\r\n");
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(CoordinatorTest, AcknowledgesACommandForAllNodesOnlyWhenTheLastHasReplied) {
  start({});
  test::Outcome& load = send("FUNCTION LOAD x");
  nodes_.stores[kA1].answer("$1\r\ns\r\n");
  for (const std::uint32_t node : {kA2, 2U, kB2, kX1, kY1}) {
    EXPECT_FALSE(load.is_done);
    nodes_.stores[node].answer("$1\r\no\r\n");
  }
  EXPECT_EQ(load.bytes, "$1\r\ns\r\n");
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(CoordinatorTest, AnswersWithoutAKeyFromTheOwnStore) {
  start({});
  test::Outcome& keys = send("KEYS *");
  nodes_.stores[kA1].answer("*0\r\n");
  EXPECT_EQ(keys.bytes, "*0\r\n");
  nodes_.down[kA1] = Failure::NoStore;
  EXPECT_EQ(send("KEYS *").bytes, "-ERR Storage: Datastore refused connection\r\n");
}

TEST_F(CoordinatorTest, SaysThatThereWasNoQuorum) {
  start({.read = Consistency::DcSafeQuorum});
  test::Outcome& read = send("GET " + key_at(kA1));
  nodes_.stores[kA1].answer("$1\r\na\r\n");
  EXPECT_FALSE(read.is_done);
  nodes_.stores[2].answer("$1\r\nb\r\n");
  EXPECT_EQ(read.bytes, "-ERR Dynomite: Failed to achieve Quorum\r\n");
  EXPECT_EQ(coordinator_->counts().reads_not_agreed, 1U);
}

/// A store that answers at once, as the embedded one does.
TEST_F(CoordinatorTest, TakesAnswersThatComeAtOnce) {
  start({.read = Consistency::DcQuorum});
  for (FakeReplica& store : nodes_.stores) {
    store.answer_at_once = "$1\r\nv\r\n";
  }
  for (int at = 0; at < 3; ++at) {
    EXPECT_EQ(send("GET " + key_at(kA1)).bytes, "$1\r\nv\r\n");
  }
  EXPECT_TRUE(coordinator_->is_idle());
}

/// Answers a read in parts, as a backend does with a large value.
class PartStore final : public call::Target, public call::ReplySource {
 public:
  using call::Target::send;
  void send(call::Call& call, const redis::Request& /*request*/) override {
    call.source = this;
    call_ = &call;
  }
  void part(std::string_view bytes, bool is_first, bool is_last) {
    call_->sink->on_reply(*call_, {.bytes = bytes,
                                   .code = memcache::ReplyCode::Value,
                                   .is_first = is_first,
                                   .is_last = is_last});
  }
  void resume(call::Call& /*call*/) override { ++resumes; }
  void discard(call::Call& /*call*/) override {}

  int resumes = 0;

 private:
  call::Call* call_ = nullptr;
};

class PartNodes final : public RingNodes {
 public:
  std::span<const Failure> failures(bool /*is_write*/) const override { return failures_; }
  call::Target& target(std::uint32_t /*node*/, bool /*is_forward*/) override { return store; }

  PartStore store;

 private:
  std::vector<Failure> failures_ = std::vector<Failure>(6, Failure::None);
};

TEST_F(CoordinatorTest, PassesALargeValueOnWhileItComes) {
  PartNodes nodes;
  Coordinator coordinator(calls_, RingView(make_ring({}, kNodes), kA1), nodes, {});
  const RingRequest asked({"GET", "k"});
  test::Outcome& read = client_.make();
  read.pauses_left = 1;
  coordinator.send(*read.call, asked.request());
  nodes.store.part("$6\r\nab", true, false);
  EXPECT_EQ(read.bytes, "$6\r\nab");
  EXPECT_TRUE(read.is_paused);
  client_.resume(read);
  EXPECT_EQ(nodes.store.resumes, 1);
  nodes.store.part("cd", false, false);
  nodes.store.part("ef\r\n", false, true);
  EXPECT_EQ(read.bytes, "$6\r\nabcdef\r\n");
  EXPECT_TRUE(coordinator.is_idle());
}

class MemcacheRing : public CoordinatorTest {
 protected:
  test::Outcome& ask(std::string_view bytes) { return client_.send(*coordinator_, bytes); }
  FakeReplica& store(std::uint32_t node) { return nodes_.stores[node]; }
};

TEST_F(MemcacheRing, WritesToAllRacksAndAsksForAnAnswer) {
  start({});
  const std::string key = key_at(kA1);
  ask("set " + key + " 0 0 1 noreply\r\nv\r\n");
  const std::string sent = "set " + key + " 0 0 1\r\nv\r\n";
  EXPECT_EQ(store(kA1).take(), Texts{sent});
  EXPECT_EQ(store(2).take(), Texts{sent});
  EXPECT_EQ(nodes_.forwards[kX1].take(), Texts{sent});
  for (FakeReplica* copy : {&store(kA1), &store(2), &nodes_.forwards[kX1]}) {
    copy->answer("STORED\r\n");
  }
  EXPECT_TRUE(coordinator_->is_idle());
}

TEST_F(MemcacheRing, AnotherRackStandsInForReads) {
  start({});
  test::Outcome& read = ask("get " + key_at(kA2) + "\r\n");
  store(kA2).fail(to_call_failure(Failure::Lost), "SERVER_ERROR any text\r\n");
  store(kB2).answer("VALUE k 0 1\r\nv\r\nEND\r\n");
  EXPECT_EQ(read.bytes, "VALUE k 0 1\r\nv\r\nEND\r\n");
  EXPECT_EQ(read.code, memcache::ReplyCode::Value);
}

TEST_F(MemcacheRing, AReadDoesNotFailOverBehindALaterWriteOfItsKey) {
  start({});
  const std::string key = key_at(kA2);
  test::Outcome& read = ask("get " + key + "\r\n");
  ask("delete " + key + "\r\n");
  store(kA2).fail(to_call_failure(Failure::Lost), "SERVER_ERROR any text\r\n");
  EXPECT_EQ(read.bytes, memcache_error(text_of(Failure::Lost)));
  EXPECT_EQ(store(kB2).take(), Texts{"delete " + key + "\r\n"});
  for (FakeReplica* replica : {&store(kA2), &store(kB2), &nodes_.forwards[kX1]}) {
    replica->answer("DELETED\r\n");
  }
}

TEST_F(MemcacheRing, CopiesAgreeWhateverTheirUniqueNumbers) {
  start({.read = Consistency::DcSafeQuorum});
  test::Outcome& read = ask("gets " + key_at(kA1) + "\r\n");
  store(kA1).answer("VALUE k 0 1 77\r\nv\r\nEND\r\n");
  store(2).answer("VALUE k 0 1 5\r\nv\r\nEND\r\n");
  EXPECT_EQ(read.bytes, "VALUE k 0 1 77\r\nv\r\nEND\r\n");
  test::Outcome& other = ask("get " + key_at(kA1) + "\r\n");
  store(kA1).answer("VALUE k 0 1\r\nv\r\nEND\r\n");
  store(2).answer("VALUE k 0 1\r\nw\r\nEND\r\n");
  EXPECT_EQ(other.bytes, "SERVER_ERROR Dynomite: Failed to achieve Quorum\r\n");
}

TEST_F(MemcacheRing, AGetOfSeveralKeysAsksTheOwnerOfEach) {
  start({});
  test::Outcome& read = ask("get " + key_at(kA2) + " " + key_at(kA1) + "\r\n");
  store(kA1).answer("VALUE one 0 1\r\n1\r\nEND\r\n");
  store(kA2).answer("VALUE two 0 1\r\n2\r\nEND\r\n");
  EXPECT_EQ(read.bytes, "VALUE two 0 1\r\n2\r\nVALUE one 0 1\r\n1\r\nEND\r\n");
}

TEST_F(MemcacheRing, RefusesWhatOnlyOneCopyCouldDo) {
  start({});
  EXPECT_TRUE(ask("ms k 1 C5\r\nv\r\n").is_failure());
  EXPECT_TRUE(ask("flush_all\r\n").is_failure());
}

}  // namespace
}  // namespace kvferry::ring::coordinator_test
