#include "proxy/pool/redis/redis_scripts.h"

#include "proxy/pool/redis/key_placer.h"
#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_scripts_test {
namespace {

using test::Outcome;

const std::string kBody = "return 1";
const std::string kDigest = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
const std::string kMissing = "-NOSCRIPT No matching script. Please use EVAL.\r\n";
const std::string kLoaded = "$40\r\n" + kDigest + "\r\n";

class RedisScriptsTest : public RedisPoolRig {
 protected:
  static std::string load() { return resp({"SCRIPT", "LOAD", kBody}); }
  Words evalsha(std::size_t backend, const std::string& argument = "") const {
    Words words = {"EVALSHA", kDigest, "1", key(backend)};
    if (!argument.empty()) {
      words.push_back(argument);
    }
    return words;
  }
  /// A client sends the script to backend `backend`, which answers.
  void eval_at(std::size_t backend) {
    Outcome& eval = send({"EVAL", kBody, "1", key(backend)});
    expect_received(backend, resp({"EVAL", kBody, "1", key(backend)}));
    reply(backend, ":1\r\n");
    ASSERT_TRUE(wait_for(eval));
  }
  /// ... and then asks for it there, so that the server is known to have it.
  void make_known_at(std::size_t backend) {
    eval_at(backend);
    Outcome& first = send(evalsha(backend));
    expect_received(backend, load() + resp(evalsha(backend)));
    reply(backend, kLoaded + ":1\r\n");
    ASSERT_TRUE(wait_for(first));
    ASSERT_EQ(first.bytes, ":1\r\n");
  }
  std::uint64_t count(RedisEvent event) const { return snapshot_->redis->counts.get(event); }
};

TEST_P(RedisScriptsTest, AServerGetsTheScriptBeforeItIsFirstAskedForIt) {
  make(2);
  eval_at(0);
  Outcome& first = send(evalsha(1));
  Outcome& second = send(evalsha(1, "x"));
  Outcome& get = send({"GET", key(1)});
  expect_received(1, load() + resp(evalsha(1)) + resp(evalsha(1, "x")) + resp({"GET", key(1)}));
  reply(1, kLoaded + ":1\r\n:2\r\n$1\r\nv\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(first.bytes + second.bytes + get.bytes, ":1\r\n:2\r\n$1\r\nv\r\n");
  Outcome& third = send(evalsha(1));
  expect_received(1, resp(evalsha(1)));
  reply(1, "*1\r\n:3\r\n");
  ASSERT_TRUE(wait_for(third));
  EXPECT_EQ(third.bytes, "*1\r\n:3\r\n");
  EXPECT_EQ(count(RedisEvent::ScriptLoaded), 1U);
}

TEST_P(RedisScriptsTest, AScriptThatNobodyHasSentIsForTheServerToMiss) {
  make(2);
  Outcome& asked = send(evalsha(0));
  expect_received(0, resp(evalsha(0)));
  reply(0, kMissing);
  ASSERT_TRUE(wait_for(asked));
  EXPECT_EQ(asked.bytes, kMissing);
  Outcome& none = send({"EVALSHA", "abc", "1", key(0)});
  expect_received(0, resp({"EVALSHA", "abc", "1", key(0)}));
  reply(0, kMissing);
  ASSERT_TRUE(wait_for(none));
}

TEST_P(RedisScriptsTest, AServerThatWasToldToForgetGetsItAgain) {
  make(2);
  make_known_at(0);
  Outcome& asked = send(evalsha(0));
  expect_received(0, resp(evalsha(0)));
  reply(0, kMissing);
  expect_received(0, load() + resp(evalsha(0)));
  EXPECT_FALSE(asked.is_done);
  Outcome& get = send({"GET", key(0)});  // Behind it, as it was sent.
  expect_received(0, resp({"GET", key(0)}));
  reply(0, kLoaded + ":7\r\n$1\r\nv\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(asked.bytes, ":7\r\n");
  EXPECT_LT(asked.order, get.order);
  EXPECT_EQ(count(RedisEvent::ScriptLoaded), 2U);
}

TEST_P(RedisScriptsTest, NothingRunsBehindWhatWasSentLater) {
  make(2);
  make_known_at(0);
  Outcome& asked = send(evalsha(0));
  Outcome& get = send({"GET", key(0)});
  expect_received(0, resp(evalsha(0)) + resp({"GET", key(0)}));
  reply(0, kMissing + "$1\r\nv\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(asked.bytes, kMissing);
  EXPECT_EQ(get.bytes, "$1\r\nv\r\n");
  EXPECT_EQ(count(RedisEvent::ScriptMissing), 1U);
  // The server is not believed to have it any more.
  Outcome& again = send(evalsha(0));
  expect_received(0, load() + resp(evalsha(0)));
  reply(0, kLoaded + ":1\r\n");
  ASSERT_TRUE(wait_for(again));
}

TEST_P(RedisScriptsTest, OthersAreNoReasonNotToAskAgain) {
  make(2);
  make_known_at(0);
  Outcome& asked = send(evalsha(0));
  lane_ = 2;
  Outcome& get = send({"GET", key(0)});
  expect_received(0, resp(evalsha(0)) + resp({"GET", key(0)}));
  reply(0, kMissing + "$1\r\nv\r\n");
  expect_received(0, load() + resp(evalsha(0)));
  reply(0, kLoaded + ":7\r\n");
  ASSERT_TRUE(wait_for(asked));
  EXPECT_EQ(asked.bytes, ":7\r\n");
  EXPECT_EQ(get.bytes, "$1\r\nv\r\n");
}

TEST_P(RedisScriptsTest, APipelineOfMissingScriptsIsAskedAgainInItsOrder) {
  make(2);
  make_known_at(0);
  std::vector<Outcome*> asked;
  std::string requests;
  for (const char* argument : {"a", "b", "c"}) {
    asked.push_back(&send(evalsha(0, argument)));
    requests += resp(evalsha(0, argument));
  }
  expect_received(0, requests);
  reply(0, kMissing + kMissing);
  rig_.run_for(base::Millis(5));
  EXPECT_EQ(fakes_[0]->received(), "") << "the third may run yet";
  reply(0, kMissing);
  expect_received(0, load() + requests);
  reply(0, kLoaded + ":1\r\n:2\r\n:3\r\n");
  ASSERT_TRUE(wait_for(*asked.back()));
  EXPECT_EQ(asked[0]->bytes + asked[1]->bytes + asked[2]->bytes, ":1\r\n:2\r\n:3\r\n");
}

TEST_P(RedisScriptsTest, OneThatRanFailsThoseThatWaitedForIt) {
  make(2);
  make_known_at(0);
  Outcome& first = send(evalsha(0, "a"));
  Outcome& second = send(evalsha(0, "b"));
  expect_received(0, resp(evalsha(0, "a")) + resp(evalsha(0, "b")));
  reply(0, kMissing + ":2\r\n");  // Somebody else has loaded it in between.
  ASSERT_TRUE(run_until([&] { return first.is_done && second.is_done; }));
  EXPECT_EQ(first.bytes, kMissing);
  EXPECT_EQ(second.bytes, ":2\r\n");
}

TEST_P(RedisScriptsTest, AServerThatTakesNoScriptIsAskedOnce) {
  make(2);
  eval_at(0);
  Outcome& asked = send(evalsha(0));
  expect_received(0, load() + resp(evalsha(0)));
  reply(0, "-NOPERM no\r\n" + kMissing);
  ASSERT_TRUE(wait_for(asked));
  EXPECT_EQ(asked.bytes, kMissing);
}

TEST_P(RedisScriptsTest, ALostConnectionTellsAllThatWait) {
  options_.restart_wait = base::Millis(0);  // Else the next connection begins with a question.
  make(2);
  make_known_at(0);
  Outcome& first = send(evalsha(0, "a"));
  Outcome& second = send(evalsha(0, "b"));
  expect_received(0, resp(evalsha(0, "a")) + resp(evalsha(0, "b")));
  reply(0, kMissing);
  rig_.run_for(base::Millis(5));
  cut(0);
  ASSERT_TRUE(run_until([&] { return first.is_done && second.is_done; }));
  EXPECT_EQ(first.bytes, kMissing);
  EXPECT_TRUE(second.bytes.starts_with("-UNAVAIL kvferry: connection lost")) << second.bytes;
  // The server may be another one now.
  send(evalsha(0));
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peers.size() == 2; }));
  expect_received(0, load() + resp(evalsha(0)));
}

TEST_P(RedisScriptsTest, BigRepliesFlowAndCanBeDiscarded) {
  make(2);
  eval_at(0);
  const std::string big = bulk(test::pattern(300'000));
  Outcome& asked = send(evalsha(0));
  asked.pauses_left = 3;
  expect_received(0, load() + resp(evalsha(0)));
  reply(0, kLoaded + big);
  ASSERT_TRUE(run_until([&] {
    if (asked.is_paused) {
      sink_.resume(asked);
    }
    return asked.is_done;
  }));
  EXPECT_TRUE(asked.bytes == big);
  Outcome& dropped = send(evalsha(0));
  dropped.pauses_left = 1;
  expect_received(0, resp(evalsha(0)));
  reply(0, big);
  ASSERT_TRUE(run_until([&] { return dropped.is_paused; }));
  sink_.discard(dropped);
  ASSERT_TRUE(wait_for(dropped));
  EXPECT_LT(dropped.bytes.size(), big.size());
}

TEST_P(RedisScriptsTest, ScriptLoadTeachesAndScriptFlushForgets) {
  make(2);
  Outcome& loaded = send({"SCRIPT", "LOAD", kBody});
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, load());
    reply(i, kLoaded);
  }
  ASSERT_TRUE(wait_for(loaded));
  EXPECT_EQ(loaded.bytes, kLoaded);
  EXPECT_NE(snapshot_->redis->scripts.find(*redis::ScriptDigest::parse(kDigest)), nullptr);
  Outcome& flushed = send({"SCRIPT", "FLUSH"});
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, resp({"SCRIPT", "FLUSH"}));
    reply(i, "+OK\r\n");
  }
  ASSERT_TRUE(wait_for(flushed));
  send(evalsha(0));
  expect_received(0, resp(evalsha(0)));
}

TEST_P(RedisScriptsTest, AServerThatNamesAScriptOtherwiseIsWrong) {
  make(2);
  Outcome& loaded = send({"SCRIPT", "LOAD", kBody});
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, load());
    reply(i, "$1\r\nx\r\n");
  }
  ASSERT_TRUE(wait_for(loaded));
  EXPECT_EQ(loaded.bytes, "-BADREPLY kvferry: backend reply does not fit the command (pool p)\r\n");
}

TEST_P(RedisScriptsTest, WorksWithOneServerToo) {
  make(1);
  eval_at(0);
  Outcome& asked = send(evalsha(0));
  expect_received(0, load() + resp(evalsha(0)));
  reply(0, kLoaded + ":1\r\n");
  ASSERT_TRUE(wait_for(asked));
}

TEST_P(RedisScriptsTest, RemembersAgainWhatHadToGo) {
  make(1);
  snapshot_->redis->scripts.set_limit(200);
  eval_at(0);
  const std::string other = "return '" + std::string(60, 'x') + "'";
  Outcome& eval = send({"EVAL", other, "0"});
  expect_received(0, resp({"EVAL", other, "0"}));
  reply(0, ":1\r\n");
  ASSERT_TRUE(wait_for(eval));
  EXPECT_EQ(snapshot_->redis->scripts.find(*redis::ScriptDigest::parse(kDigest)), nullptr);
  eval_at(0);
  EXPECT_NE(snapshot_->redis->scripts.find(*redis::ScriptDigest::parse(kDigest)), nullptr);
}

TEST_P(RedisScriptsTest, ALargeRequestSpeaksItOut) {
  make(2);
  eval_at(0);
  const std::string large = test::pattern(call::kApartBytesMin);
  Outcome& asked = send(evalsha(0, large));
  const std::string expected = resp({"eval", kBody, "1", key(0), large});
  ASSERT_TRUE(run_until([&] { return fakes_[0]->received().size() >= expected.size(); }));
  EXPECT_EQ(fakes_[0]->peers.size(), 2U) << "it has a connection of its own";
  EXPECT_TRUE(fakes_[0]->peers.back()->take() == expected);
  reply(0, ":1\r\n");
  ASSERT_TRUE(wait_for(asked));
}

/// The requests of a transaction, as a client's session keeps them.
class Queue {
 public:
  void add(const std::vector<std::string>& words) {
    const std::vector<std::string_view> args(words.begin(), words.end());
    const std::size_t begin = bytes_.size();
    resp::append_request(args, bytes_);
    commands_.push_back({.command = redis::resolve(args).command,
                         .arg_count = static_cast<std::uint32_t>(args.size()),
                         .begin = begin,
                         .size_bytes = bytes_.size() - begin});
  }
  redis::Block block() const { return {.commands = commands_, .bytes = bytes_}; }

 private:
  std::string bytes_;
  std::vector<redis::QueuedCommand> commands_;
};

TEST_P(RedisScriptsTest, ATransactionGetsTheBodyOnce) {
  make(2);
  eval_at(0);
  Queue queue;
  const std::string unknown(40, 'a');
  queue.add({"SET", key(0), "1"});
  queue.add({"EVALSHA", kDigest, "1", key(0), "x"});
  queue.add({"EVALSHA_RO", kDigest, "1", key(0)});
  queue.add({"EVALSHA", unknown, "1", key(0)});
  Outcome& exec = sink_.make(memcache::Command::Unknown, lane_);
  pool_->execute(*exec.call, queue.block());
  expect_received(0, resp({"MULTI"}) + resp({"SET", key(0), "1"}) +
                         resp({"eval", kBody, "1", key(0), "x"}) +
                         resp({"EVALSHA_RO", kDigest, "1", key(0)}) +
                         resp({"EVALSHA", unknown, "1", key(0)}) + resp({"EXEC"}));
  reply(0, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*0\r\n");
  ASSERT_TRUE(wait_for(exec));
}

TEST_P(RedisScriptsTest, WithoutKeysTheyRunWhereTheOptionSays) {
  const Words eval = {"EVAL", kBody, "0"};
  options_.redis.keyless_scripts = backend::KeylessScripts::Any;
  make(2);
  send(eval);
  send(eval);
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, resp(eval));
    reply(i, ":1\r\n");
  }
  options_.redis.keyless_scripts = backend::KeylessScripts::All;
  pool_->apply(snapshot_ = snapshot());
  Outcome& all = send({"EVALSHA", kDigest, "0"});
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, resp({"eval", kBody, "0"}));
    reply(i, ":" + std::to_string(i + 5) + "\r\n");
  }
  ASSERT_TRUE(wait_for(all));
  EXPECT_EQ(all.bytes, ":5\r\n");
  options_.redis.keyless_scripts = backend::KeylessScripts::Refuse;
  pool_->apply(snapshot_ = snapshot());
  const std::string refusal = "-" + std::string(kKeylessError) + " (pool p)\r\n";
  EXPECT_EQ(send(eval).bytes, refusal);
  EXPECT_EQ(send({"FCALL", "f", "0"}).bytes, refusal);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisScriptsTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_scripts_test
