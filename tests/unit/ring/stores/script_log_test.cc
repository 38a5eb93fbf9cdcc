// Scripts in a range's log, on the embedded and the durable store.
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/resp/request_writer.h"
#include "ring/model/batch.h"
#include "store/script/ring_form.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::script_log_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

struct Way {
  const char* name;
  rig::Kind kind;
  bool is_direct;
};

void PrintTo(const Way& way, std::ostream* out) {
  *out << way.name;
}

/// Returns a script that declares the key "{a}1", as its client's node sends it.
std::string script_of(std::string_view body, const std::string& caller = script::caller_word({})) {
  const std::vector<std::string_view> words = {"EVAL", body, "1", "{a}1", caller};
  std::string command;
  resp::append_request(words, command);
  return command;
}

struct Node : rig::StoreRig {
  explicit Node(const Way& way) : StoreRig(way.kind) {
    is_direct = way.is_direct;
    options.hash_tag = "{}";
    start();
  }
  const LogWork& work_of(std::string bytes) {
    step_bytes = std::move(bytes);
    step = {step_bytes, rig::version(step.version.stamp.time + 1, kLoggedCount)};
    work.steps = {&step, 1};
    return work;
  }
  /// Returns the reply, and sets `effects`.
  std::string lead(const std::string& command) {
    const std::string bytes = encode(LogRequest{LogRequest::Kind::Update, {"{a}1"}, command});
    const LogExecuted executed =
        run<LogExecuted>([&](auto done) { store->execute(work_of(bytes), std::move(done)); });
    effects = executed.steps.at(0).effects;
    std::string reply;
    EXPECT_TRUE(decode(executed.steps.at(0).replies, reply));
    return reply;
  }
  void follow(const Node& leader) {
    const LogApplied applied =
        run<LogApplied>([&](auto done) { store->apply(work_of(leader.effects), std::move(done)); });
    EXPECT_THAT(applied.missed, IsEmpty());
  }

  LogWork work{.slot = 1, .hard_state = "marks"};
  std::string step_bytes;
  LogStep step;
  std::string effects;
};

class StoreScriptLog : public testing::TestWithParam<Way> {};

TEST_P(StoreScriptLog, GivesFollowersTheValuesAndVersionsOfAllChangedKeys) {
  Node leader(GetParam());
  Node follower(GetParam());
  for (const char* const body :
       {"redis.call('set', KEYS[1], math.random(), 'px', 900000) redis.call('mset', 'b', 1, 'c', "
        "2)",
        "redis.call('incr', 'b') redis.call('rename', 'c', 'd') redis.call('persist', KEYS[1]) "
        "error('late')"}) {
    leader.lead(script_of(body));
    follower.follow(leader);
    for (const std::string key : {"{a}1", "b", "c", "d"}) {
      const Item ours = leader.load(key).item;
      const Item theirs = follower.load(key).item;
      EXPECT_EQ(ours.value.bytes, theirs.value.bytes) << key;
      EXPECT_EQ(ours.expiry, theirs.expiry) << key;
      EXPECT_EQ(ours.version, theirs.version) << key;
    }
  }
  EXPECT_EQ(follower.load("b").item.value.bytes, "2");
  EXPECT_EQ(follower.load("c").item.expiry, kAbsent);
  EXPECT_EQ(follower.load("d").item.version, follower.step.version);
}

TEST_P(StoreScriptLog, HasNoEffectUnlessAKeyHasChangedOrWasDeleted) {
  Node leader(GetParam());
  leader.lead(script_of("redis.call('set', KEYS[1], 1)"));
  EXPECT_EQ(leader.lead(script_of("return redis.call('set', KEYS[1], 2, 'nx')")), "$-1\r\n");
  EXPECT_THAT(leader.effects, IsEmpty());
  EXPECT_THAT(leader.lead(script_of("redis.call('incr', KEYS[1]) redis.call('publish', 'c', 'm') "
                                    "return string.rep('x', 1e9)")),
              testing::StartsWith("-ERR kvferry: the script was stopped"));
  EXPECT_THAT(leader.effects, IsEmpty());
  EXPECT_EQ(leader.load("{a}1").item.value.bytes, "1");
  leader.lead(script_of("redis.call('del', 'evicted')"));
  EXPECT_THAT(leader.effects, HasSubstr("evicted"));
}

TEST_P(StoreScriptLog, RunsNoScriptOfATransactionAfterAStoppedOne) {
  Node leader(GetParam());
  const std::string stopped = script_of("return string.rep('x', 1e9)");
  const std::string write = script_of("return redis.call('incr', KEYS[1])");
  std::string bytes = encode(LogRequest{LogRequest::Kind::Update, {"{a}1"}, stopped});
  for (const bool is_joined : {true, false}) {
    bytes += encode(LogRequest{LogRequest::Kind::Update, {"{a}1"}, write, is_joined});
  }
  const LogExecuted executed = leader.run<LogExecuted>(
      [&](auto done) { leader.store->execute(leader.work_of(bytes), std::move(done)); });
  EXPECT_THAT(executed.steps.at(0).replies, HasSubstr("has not run"));
  EXPECT_EQ(leader.load("{a}1").item.value.bytes, "1");
}

TEST_P(StoreScriptLog, DoesNotKnowTheDigestOfAMalformedScript) {
  const std::string caller = script::caller_word({.has_sent_digest = true});
  EXPECT_THAT(Node(GetParam()).lead(script_of("return (", caller)), HasSubstr("NOSCRIPT"));
}

TEST_P(StoreScriptLog, PutsTheMessagesBeforeTheReply) {
  EXPECT_EQ(Node(GetParam()).lead(script_of("return redis.call('publish', 'c', 'm')")),
            ">3\r\n$7\r\npublish\r\n$1\r\nc\r\n$1\r\nm\r\n:0\r\n");
}

TEST_P(StoreScriptLog, KeepsAScriptWithinItsRange) {
  Node leader(GetParam());
  EXPECT_THAT(leader.lead(script_of("redis.call('flushall')")), HasSubstr("cannot flush"));
  leader.work.has_other_ranges = true;
  EXPECT_EQ(leader.lead(script_of("return redis.call('incr', '{a}2')")), ":1\r\n");
  EXPECT_THAT(leader.lead(script_of("redis.call('get', '{b}1')")), HasSubstr("not declared"));
  EXPECT_THAT(leader.lead(script_of("redis.call('dbsize')")), HasSubstr("keys of one node"));
}

TEST_P(StoreScriptLog, RefusesAValueThatAnotherNodeCouldNotStore) {
  Node leader(GetParam());
  leader.work.peer_item_bytes_max = 2000;
  EXPECT_THAT(leader.lead(script_of("redis.call('setrange', 'b', 5000, 'x')")),
              HasSubstr("item_size_max"));
  EXPECT_EQ(leader.load("b").item.expiry, kAbsent);
}

TEST_P(StoreScriptLog, RefusesAScriptWithoutTheArgumentsOfItsRing) {
  Node leader(GetParam());
  EXPECT_THAT(leader.lead(script_of("redis.call('set', KEYS[1], 1)", "an argument")),
              HasSubstr("without the arguments of its ring"));
  EXPECT_EQ(leader.load("{a}1").item.expiry, kAbsent);
}

TEST_P(StoreScriptLog, LimitsAScriptOutsideALogToItsDeclaredKeys) {
  Node node(GetParam());
  const std::string command =
      script_of("redis.call('set', KEYS[1], 1) return redis.pcall('set', '{a}2', 1)");
  EXPECT_THAT(node.update("{a}1", rig::version(1), {command}).replies.at(0),
              HasSubstr("no log orders its keys"));
  EXPECT_EQ(node.load("{a}1").item.value.bytes, "1");
  EXPECT_EQ(node.store->replay_form(command, ":1\r\n"), kUnrepeatable);
}

INSTANTIATE_TEST_SUITE_P(InMemory, StoreScriptLog,
                         testing::Values(Way{"Direct", rig::kEmbeddedRedis, true},
                                         Way{"Piped", rig::kEmbeddedRedis, false}),
                         [](const auto& one) { return one.param.name; });
INSTANTIATE_TEST_SUITE_P(OnDisk, StoreScriptLog,
                         testing::Values(Way{"Durable", rig::kDurableRedis, true}),
                         [](const auto& one) { return one.param.name; });

}  // namespace
}  // namespace kvferry::convergence::script_log_test
