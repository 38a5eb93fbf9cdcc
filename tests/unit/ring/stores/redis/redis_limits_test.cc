// A Redis store whose server is full, read-only or forbids commands.
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::redis_limits_test {
namespace {

using rig::StoreRig;
using rig::string_item;
using rig::version;
using rig::words;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;
constexpr StoreOutcome kDone = StoreOutcome::Done;
constexpr StoreOutcome kRejected = StoreOutcome::Rejected;

using RedisLimits = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, RedisLimits, testing::Values(rig::kRedis), rig::kind_name);

void fill_memory(StoreRig& node) {
  node.servers[0]->ask("CONFIG SET maxmemory 1\r\n");
  node.start();
  EXPECT_THAT(node.figures.write_refusal, HasSubstr("maxmemory"));
}

TEST_P(RedisLimits, AFullServerRunsTheUpdatesThatNeedNoMemory) {
  StoreRig node(rig::kRedis);
  node.start();
  node.update("q", version(1, 1), {words({"RPUSH", "q", "a", "b", "c", "d"})});
  fill_memory(node);

  const Written popped =
      node.update("q", version(1, 2), {words({"LPOP", "q"}), words({"EXPIRE", "q", "999"})});
  EXPECT_THAT(popped.replies, ElementsAre("$1\r\na\r\n", ":1\r\n"));
  EXPECT_GT(popped.expiry.at(0), 0);
  EXPECT_EQ(node.state_of("q").version, version(1, 2));

  const Written mixed =
      node.update("q", version(1, 3), {words({"LPOP", "q"}), words({"RPUSH", "q", "e"})});
  EXPECT_EQ(mixed.outcome, kRejected);
  EXPECT_EQ(mixed.rejected_command, 1U);
  const Written grown = node.update(
      "q", version(1, 3), {words({"EVAL", "return redis.call('RPUSH', KEYS[1], 1)", "1", "q"})});
  EXPECT_EQ(grown.outcome, kRejected);
  EXPECT_TRUE(grown.is_full);
  EXPECT_EQ(node.state_of("q").version, version(1, 2));

  EXPECT_THAT(node.update("q", version(1, 3),
                          {words({"EVAL", "return redis.call('LPOP', KEYS[1])", "1", "q"})})
                  .replies,
              ElementsAre("$1\r\nb\r\n"));
  EXPECT_EQ(node.servers[0]->ask("LLEN q\r\nSELECT 15\r\nEXISTS kvf:unsettled\r\n"),
            ":2\r\n+OK\r\n:0\r\n");
}

TEST_P(RedisLimits, AnUpdateThatWasCutOffIsRemovedWithItsKey) {
  StoreRig node(rig::kRedis);
  node.start();
  node.save("state");
  node.install("k", string_item(version(1), "x"));
  // Format 1: one record, whose key has one byte, and whose version has 16.
  const std::string records = "\x01\x01k" + std::string(16, '\x07');
  node.servers[0]->ask("SELECT 15\r\n" + words({"SET", "kvf:unsettled", records}));
  node.start();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.state_of("k").version, Version{});
  EXPECT_FALSE(node.state_of("k").is_present());
  node.save("state");
  node.start();
  EXPECT_TRUE(node.opening.is_intact);
}

TEST_P(RedisLimits, AFullServerTakesACopyThatIsSmallerThanTheOldValue) {
  StoreRig node(rig::kRedis);
  node.start();
  node.update("small", version(2, 1), {words({"RPUSH", "small", "a"})});
  node.update("large", version(1, 1), {words({"RPUSH", "large", std::string(9000, 'x')})});
  node.install("text", string_item(version(1), std::string(9000, 'x')));
  fill_memory(node);
  EXPECT_EQ(node.install("small", node.load("large", node.opening.format).item), kRejected);
  EXPECT_EQ(node.install("large", node.load("small", node.opening.format).item), kDone);
  EXPECT_EQ(node.install("text", string_item(version(2), "x")), kDone);
  EXPECT_EQ(node.state_of("large").digest, node.state_of("small").digest);
  EXPECT_EQ(node.state_of("text").expiry, kPersistent);
  node.servers[0]->ask("CONFIG SET maxmemory 0\r\n");
  EXPECT_EQ(node.install("new", string_item(version(2), "x")), kDone);
  EXPECT_EQ(node.servers[0]->ask("SELECT 15\r\nKEYS kvf:staging*\r\n"), "+OK\r\n*0\r\n");
}

TEST_P(RedisLimits, AReadOnlyServerServesReadsAndSavesTheStateAfterwards) {
  StoreRig node(rig::kRedis);
  node.start();
  node.install("k", string_item(version(1), "x"));
  node.save("old");
  node.servers[0]->ask("CONFIG SET min-replicas-to-write 1\r\n");
  EXPECT_EQ(node.save("refused"), kRejected);
  node.start();
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_THAT(node.figures.write_refusal, HasSubstr("lower min-replicas-to-write"));
  EXPECT_EQ(node.read({"k"}, node.get("k")).reply, "$1\r\nx\r\n");
  EXPECT_THAT(node.overwrite({"k"}, version(2), node.set("k", "y")).replies,
              ElementsAre(StartsWith("-NOREPLICAS ")));
  EXPECT_EQ(node.erase("k"), kRejected);
  EXPECT_THAT(node.check_wipe().any, StartsWith("-NOREPLICAS "));
  EXPECT_EQ(node.save("new"), kRejected);

  node.servers[0]->ask("CONFIG SET min-replicas-to-write 0\r\n");
  node.run_until([&node] { return node.figures.write_refusal.empty(); });
  EXPECT_EQ(node.install("k", string_item(version(2), "y")), kDone);
  EXPECT_EQ(node.reason, "");
  node.start();
  EXPECT_EQ(node.opening.state, "new");
}

TEST_P(RedisLimits, AReadOnlyServerDoesNotForgetALoss) {
  StoreRig node(rig::kRedis);
  node.start();
  node.save("state");
  node.servers[0]->ask("SAVE\r\n");
  node.servers[0]->stop();
  node.servers[0]->start();
  while (node.servers[0]->ask("PING\r\n") != "+PONG\r\n") {
  }
  node.servers[0]->ask("CONFIG SET min-replicas-to-write 1\r\n");
  node.start();
  EXPECT_FALSE(node.opening.is_intact);
  EXPECT_EQ(node.save("refused"), kRejected);
  node.servers[0]->ask("CONFIG SET min-replicas-to-write 0\r\n");
  node.await_reopening();
  EXPECT_FALSE(node.opening.is_intact);
}

TEST_P(RedisLimits, KnowsWhichFlushTheServerForbids) {
  StoreRig node(rig::kRedis, {"--rename-command", "FLUSHALL", ""});
  node.start();
  EXPECT_EQ(node.check_wipe().any, "");
  EXPECT_THAT(node.check_wipe().flushall, HasSubstr("forbids FLUSHALL"));
  node.servers[0]->ask("ACL SETUSER default -flushdb\r\n");
  EXPECT_THAT(node.check_wipe().any, HasSubstr("forbids FLUSHDB"));
}

}  // namespace
}  // namespace kvferry::convergence::redis_limits_test
