// A range's log on Redis: marks, order, pools, and servers that refuse work or lose data.
#include "ring/model/key_weight.h"
#include "tests/unit/ring/stores/redis_log/redis_log_rig.h"

namespace kvferry::convergence::redis_execute_test {
namespace {

using redis_log_rig::expect_to_follow;
using redis_log_rig::Line;
using redis_log_rig::LogNode;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

using RedisLog = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, RedisLog, testing::Values(rig::kRedis), rig::kind_name);

TEST_P(RedisLog, MarksLastUntilTheyAreRemovedOrWiped) {
  for (const rig::Kind& kind : {rig::kRedis, rig::kRedisPool}) {
    LogNode node(kind);
    node.lead({});
    EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("1"));
    EXPECT_TRUE(node.opening.is_intact);
    EXPECT_FALSE(node.opening.has_records);
    node.run<LogApplied>(
        [&](auto done) { node.store->apply({.slot = LogNode::kSlot}, std::move(done)); });
    EXPECT_THAT(node.hard_state_after_restart(), IsEmpty());
    node.lead({});
    node.wipe("state");
    EXPECT_EQ(node.lead_one("INCR k"), ":1\r\n");
    node.wipe("state");
    EXPECT_THAT(node.hard_state_after_restart(), IsEmpty());
  }
}

TEST_P(RedisLog, AnOpeningSettlesPendingKeysOfFormat1) {
  LogNode node;
  const std::string pending = std::string("\1\0\0\0\0\0\0\0\5\0\0\0\7\xff\xff\0\0", 17) +
                              "*3\r\n$4\r\nCOPY\r\n$1\r\na\r\n$1\r\nb\r\n";
  node.servers[0]->ask("SELECT 15\r\nHSET kvf:marks 7 m\r\n" +
                       rig::words({"HSET", "kvf:pending", "field", pending}));
  EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("m"));
  EXPECT_EQ(node.state_of("b").version, rig::version(5, kLoggedCount));
  EXPECT_EQ(node.step_of("a"), 0U);
  node.servers[0]->ask("SELECT 15\r\nHSET kvf:pending field 2\r\n");
  node.create();
  node.await_reason("kvf:pending in database 15 has an unknown format");
}

TEST_P(RedisLog, ANodeThatDiesAfterAScriptFindsItsUndeclaredKeysVersioned) {
  LogNode node;
  const Line script{"EVAL", "redis.call('INCR', 'u')", "1", "k"};
  node.lead({"SELECT 1", script});  // Only the first call of a script takes two round trips.
  // This callback runs before the store takes in the script's reply, and ends the connection.
  node.store->list(rig::segments_of("k"), [&node](const Listing& /*listing*/) {
    const auto deadline = std::chrono::steady_clock::now() + test::kStepTimeMax;
    while (node.ask("EXISTS u") != ":1\r\n" && std::chrono::steady_clock::now() < deadline) {
    }
    node.ask("CLIENT KILL TYPE normal");
  });
  node.lead({script, "SELECT 2", script});
  EXPECT_EQ(node.executed.outcome, StoreOutcome::Failed);
  EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("2"));
  EXPECT_TRUE(node.opening.is_intact);
  EXPECT_EQ(node.step_of("u"), 2U);
  EXPECT_EQ(node.step_of(key_name(2, "u")), 2U);
}

TEST_P(RedisLog, TheHardStateIsProvisionalUntilTheRecordsAreCorrected) {
  LogNode node;
  node.provisional_state = "provisional";
  const std::vector<Line> lines = {"SET changed 1", "LPOP unchanged"};
  node.lead(lines);
  EXPECT_EQ(node.step_of("unchanged"), 0U);
  EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("1"));

  // The connection ends before the corrections are due.
  node.lead(lines);
  node.ask("CLIENT KILL TYPE normal");
  EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("provisional"));
  EXPECT_EQ(node.step_of("changed"), 2U);
}

TEST_P(RedisLog, AScriptThatWritesVeryManyKeysLeavesNoRecordsToTheNextWork) {
  LogNode node;
  node.provisional_state = "provisional";
  node.lead({{"EVAL", "for i = 1, 16384 do redis.call('DEL', 'k' .. i) end", "0"}});
  node.ask("CLIENT KILL TYPE normal");
  EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("1"));
  EXPECT_EQ(node.step_of("k16384"), 1U);
}

TEST_P(RedisLog, ReportsTheWeightOfAScriptThatTurnsOutToWriteManyKeys) {
  LogNode node;
  node.lead({{"EVAL", "for i = 1, 1000 do redis.call('SET', 'k' .. i, 1) end", "0"},
             {"EVAL", "redis.call('SET', 'large', string.rep('x', 1000000))", "0"}});
  EXPECT_THAT(node.wide_results, IsEmpty());

  EXPECT_THAT(
      node.lead(
          {{"EVAL", "for i = 1, 9000 do redis.call('DEL', 'k' .. i) end return 7", "0"}, "INCR n"}),
      ElementsAre(":7\r\n", ":1\r\n"));
  EXPECT_THAT(node.wide_results, ElementsAre(weight_of_keys(9000)));
  EXPECT_EQ(node.step_of("k1000"), 2U);

  node.lead({{"EVAL",
              "local keys = {} for i = 1, 7000 do keys[i] = 'k' .. i end "
              "redis.call('UNLINK', unpack(keys))",
              "0"}});
  EXPECT_EQ(node.wide_results.size(), 2U) << "one command with many keys";
}

TEST_P(RedisLog, AScriptWithManyKeysVersionsOnlyThoseThatItWrites) {
  LogNode leader;
  LogNode follower;
  leader.provisional_state = "provisional";
  const Line script{"EVAL", "redis.call('INCR', KEYS[2])", "5", "a", "b", "c", "d", "e"};
  leader.lead({"SET a 1", "SET b 1", script});
  expect_to_follow(leader, follower);
  leader.lead({script, "SET c 1"});
  expect_to_follow(leader, follower);

  // The connection ends before the records are written.
  leader.lead({script, "SELECT 2", script});
  leader.ask("CLIENT KILL TYPE normal");
  EXPECT_THAT(leader.hard_state_after_restart(), ElementsAre("provisional"));
  EXPECT_EQ(leader.step_of("a"), 1U);
  EXPECT_EQ(leader.step_of("b"), 3U);
  EXPECT_EQ(leader.step_of(key_name(2, "b")), 3U);
  EXPECT_EQ(leader.step_of("c"), 2U);
  EXPECT_EQ(leader.step_of("d"), 0U);
}

TEST_P(RedisLog, AnUnwrappedOrFailingScriptWithManyKeysLeavesNoOldVersion) {
  LogNode node;
  node.provisional_state = "provisional";
  node.ask({"FUNCTION", "LOAD",
            "#!lua name=l\nredis.register_function('f', function() redis.call('INCR', 'b') end)"});
  node.ask("ACL SETUSER default -function");  // The node cannot wrap what it cannot list.
  node.lead_one("FCALL f 5 a b c d e");
  node.ask("CLIENT KILL TYPE normal");
  EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("provisional"));
  EXPECT_EQ(node.step_of("b"), 1U);

  const Line script{"EVAL", "redis.call('INCR', 'b') error('stop')", "5", "a", "b", "c", "d", "e"};
  node.lead_one(script);
  node.ask("CLIENT KILL TYPE normal");
  node.hard_state_after_restart();
  EXPECT_EQ(node.step_of("b"), 2U);
}

TEST_P(RedisLog, OtherOperationsSeeOnlySettledRecords) {
  LogNode node;
  rig::Awaited<LogExecuted> executed;
  const Line script{"EVAL", "redis.call('INCR', 'u')", "1", "k"};
  node.begin_leading({script}, executed.callback());
  const Inspection found = node.inspect({"k", "u"}, Detail::WithExpiry);
  EXPECT_TRUE(executed.is_done);
  EXPECT_EQ(found.keys.at(0).version, Version{});
  EXPECT_EQ(found.keys.at(1).version.stamp.time, 1U);
  executed = {};
  node.begin_leading({script}, executed.callback());
  EXPECT_EQ(node.wipe("state"), StoreOutcome::Done);
  EXPECT_EQ(node.step_of("u"), 0U);
}

TEST_P(RedisLog, AFollowerReportsWhatItHasMissed) {
  for (const rig::Kind& kind : {rig::kRedis, rig::kRedisPool}) {
    LogNode leader;
    LogNode follower(kind);
    leader.lead({"SET early 1 EX 900", "SET late 5 EX 900", "SADD odd 1"});
    expect_to_follow(leader, follower);
    leader.ask("DEL late");
    for (const auto& server : follower.servers) {
      server->ask("DEL early\r\nSET odd x XX\r\n");
    }
    leader.lead({"INCR new", "APPEND early 1", "APPEND late 1", "SADD odd 2", "INCR new"});
    const LogApplied applied = follower.follow(leader);
    EXPECT_THAT(applied.missed, ElementsAre(1, 3));
    EXPECT_THAT(applied.had_record, ElementsAre(false, true, true, true, true));
    EXPECT_EQ(follower.load("late").item.value.bytes, "1");
    EXPECT_EQ(follower.state_of("early").expiry, leader.state_of("early").expiry);
    EXPECT_EQ(follower.step_of("odd"), 2U);
  }
}

TEST_P(RedisLog, MergedSetsActLikeSingleOnes) {
  LogNode leader;
  LogNode follower;
  follower.ask("ACL SETUSER default -mset");
  std::vector<Line> lines;
  for (int i = 0; i < 600; ++i) {
    lines.push_back({"set", "k" + std::to_string(i % 200), std::to_string(i)});
  }
  lines[300] = "GET k1";
  const std::vector<std::string> replies = leader.lead(lines);
  EXPECT_EQ(replies.at(300), "$3\r\n201\r\n");
  EXPECT_THAT(leader.ask("INFO commandstats"), HasSubstr("cmdstat_mset:calls=4,"));
  expect_to_follow(leader, follower);
  EXPECT_EQ(follower.lead(lines), replies);
  expect_to_follow(follower, leader);
}

TEST_P(RedisLog, CountersNeedNoProbesWhileNoKeyExpires) {
  LogNode leader;
  LogNode follower;
  const std::vector<Line> counters(40, "INCR k");
  leader.lead(counters);
  EXPECT_THAT(leader.ask("INFO commandstats"), testing::Not(HasSubstr("pexpiretime")));
  expect_to_follow(leader, follower);
  leader.lead_one("EXPIREAT k 4000000000");
  leader.lead(counters);
  const Effect& last = leader.effects.at(19);
  EXPECT_TRUE(last.kind == Effect::Kind::Opaque || last.command.ends_with("4000000000000\r\n"));
  leader.lead(counters);
  expect_to_follow(leader, follower);
}

TEST_P(RedisLog, MalformedCommandsDoNotReachTheServer) {
  LogNode node;
  const std::string batch = encode(LogRequest{.keys = {"k"}, .command = "*2\r\n$3\r\nGET\r\n"});
  const LogStep step{batch};
  node.lead_one("SET k 1");
  node.executed = node.run<LogExecuted>(
      [&](auto done) { node.store->execute({.steps = {&step, 1}}, std::move(done)); });
  EXPECT_THAT(node.executed.steps.at(0).replies, HasSubstr("malformed command"));
  node.executed.steps[0].effects =
      encode(Effect{.keys = {{"k"}}, .command = "*1\r\n$4\r\nEXEC\r\n"});
  EXPECT_THAT(node.follow(node).missed, ElementsAre(0));
}

TEST_P(RedisLog, ExpiryTimesFollowTheClockOfTheRing) {
  LogNode leader;
  LogNode follower;
  leader.store->set_clock_correction(-600'000);
  leader.lead({"SET a 1 PXAT 4000000000000", "APPEND a 1", "SET b 1 EX 9000"});
  expect_to_follow(leader, follower);
  EXPECT_EQ(follower.ask("EXPIRETIME a"), ":4000000000\r\n");
  EXPECT_GT(leader.ask("EXPIRETIME a"), ":4000000500\r\n");
  follower.lead({"APPEND a 1", "INCR b", "EXPIRE b 8000"});
  expect_to_follow(follower, leader);
}

TEST_P(RedisLog, AFullServerTakesOnlyMarksAndForcedWork) {
  LogNode leader;
  LogNode follower;
  leader.lead_one("RPUSH q a b c");
  follower.follow(leader);
  follower.ask("CONFIG SET maxmemory 1");
  leader.lead_one("SET k 1");
  EXPECT_EQ(follower.follow(leader).outcome, StoreOutcome::Rejected);
  EXPECT_THAT(follower.hard_state_after_restart(), ElementsAre("1"));
  follower.is_forced = true;
  expect_to_follow(leader, follower);

  leader.ask("CONFIG SET maxmemory 1");
  leader.lead({});
  leader.lead_one("LPOP q");
  EXPECT_EQ(leader.executed.outcome, StoreOutcome::Rejected);
  EXPECT_TRUE(leader.executed.is_full);
  EXPECT_THAT(leader.hard_state_after_restart(), ElementsAre("3"));
  leader.is_forced = true;
  EXPECT_THAT(leader.lead({"LPOP q",
                           "SET k 2",
                           "SET j 2",
                           {"EVAL", "return redis.call('LPOP', 'q')", "1", "k"},
                           {"EVAL", "redis.call('INCR', 'k')", "1", "k"},
                           "LLEN q"}),
              ElementsAre("$1\r\na\r\n", StartsWith("-OOM"), StartsWith("-OOM"), "$1\r\nb\r\n",
                          StartsWith("-OOM"), ":1\r\n"));
  EXPECT_TRUE(leader.executed.is_full);
  expect_to_follow(leader, follower);
}

TEST_P(RedisLog, ATransactionRunsWhollyOrNotAtAll) {
  LogNode leader;
  LogNode follower;
  const auto discarded = StartsWith("-EXECABORT");
  leader.ask("ACL SETUSER default -append");
  EXPECT_THAT(
      leader.lead({"SET a 1", "MULTI", "SET b 1", "APPEND a 1", "EXEC", "APPEND a 1", "MULTI",
                   "RPUSH q x y", "PING", "EXEC"}),
      ElementsAre("+OK\r\n", discarded, discarded, StartsWith("-NOPERM"), ":2\r\n", "+PONG\r\n"));
  EXPECT_EQ(leader.step_of("b"), 0U);
  expect_to_follow(leader, follower);
  leader.ask("CONFIG SET maxmemory 1");
  leader.is_forced = true;
  EXPECT_THAT(leader.lead({"MULTI", "LPOP q", "SET b 1", "EXEC", "MULTI", "LPOP q", "DEL a"}),
              ElementsAre(discarded, HasSubstr("OOM"), "$1\r\nx\r\n", ":1\r\n"));
  expect_to_follow(leader, follower);
  leader.ask("CONFIG SET maxmemory 0 min-replicas-to-write 1");
  EXPECT_THAT(leader.lead({"LLEN q", "MULTI", "LLEN q", "LPOP q"}),
              ElementsAre(":1\r\n", discarded, discarded));
}

TEST_P(RedisLog, RequestsRunInTheDatabaseOfTheirNames) {
  LogNode leader;
  LogNode follower;
  const Line script{"EVAL", "return redis.call('RPUSH', 'u', 1)", "0"};
  EXPECT_THAT(leader.lead({"SET a 0", "SELECT 1", "SET a 1", "EXPIRE a 900", "APPEND a 1", script,
                           "DBSIZE", "SELECT 0", "GET a", "DBSIZE"}),
              ElementsAre("+OK\r\n", "+OK\r\n", ":1\r\n", ":2\r\n", ":1\r\n", ":2\r\n",
                          "$1\r\n0\r\n", ":1\r\n"));
  expect_to_follow(leader, follower);
  EXPECT_EQ(follower.servers[0]->ask("SELECT 1\r\nGET a\r\nLLEN u\r\n"),
            "+OK\r\n$2\r\n11\r\n:1\r\n");
  EXPECT_EQ(leader.step_of(key_name(1, "u")), 1U);
  EXPECT_EQ(leader.step_of(key_name(1, "")), 0U);
  EXPECT_EQ(leader.step_of("u"), 0U);
}

TEST_P(RedisLog, AReadOnlyServerStaysOpenAndServesReads) {
  for (const rig::Kind& kind : {rig::kRedis, rig::kRedisPool}) {
    LogNode node(kind);
    node.lead_one("SET k 1");
    for (const auto& server : node.servers) {
      server->ask("CONFIG SET min-replicas-to-write 1\r\n");
    }
    node.is_forced = true;
    for (int attempt = 0; attempt < 2; ++attempt) {
      EXPECT_THAT(node.lead({"INCR k", "GET k", "DEL k"}),
                  ElementsAre(StartsWith("-NOREPLICAS"), "$1\r\n1\r\n", StartsWith("-NOREPLICAS")));
      EXPECT_EQ(node.executed.outcome, StoreOutcome::Rejected);
      EXPECT_EQ(node.follow(node).outcome, StoreOutcome::Rejected);
    }
    EXPECT_EQ(node.openings, 1);
    EXPECT_THAT(node.hard_state_after_restart(), ElementsAre("1"));
  }
}

TEST_P(RedisLog, TheDocumentedPermissionsSuffice) {
  LogNode leader;
  LogNode follower;
  leader.ask(
      {"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)"});
  for (LogNode* const node : {&leader, &follower}) {
    node->ask(
        "ACL SETUSER default -@all +select +client|setname +client|id +client|list +client|kill "
        "+info +dbsize +eval +multi +exec +flushdb +scan +get +mget +set +del +unlink +exists "
        "+type +memory|usage +dump +restore +move +rename +persist +pexpire +pexpireat "
        "+pexpiretime +hget +hset +hdel +hgetall +lrange +rpush +smembers +sadd +zrange +zadd "
        "+xrange +spop +fcall");
  }
  const Line script{"EVAL", "return redis.call('SET', 'u', 0.5, 'EX', 900)", "1", "k"};
  for (int round = 0; round < 3; ++round) {
    EXPECT_THAT(leader.lead({"SET a 1", "SET b 1", script, script}), testing::Each("+OK\r\n"));
    expect_to_follow(leader, follower);
  }
  EXPECT_THAT(leader.lead({"SADD s m", "INCR a", "SPOP s"}),
              ElementsAre(":1\r\n", StartsWith("-NOPERM"), "$1\r\nm\r\n"));
  EXPECT_EQ(leader.step_of("a"), 3U);
  EXPECT_THAT(follower.follow(leader).missed, ElementsAre(1));
  EXPECT_EQ(leader.lead_one("FCALL f 1 k"), ":1\r\n");
  EXPECT_EQ(leader.effects.at(0).kind, Effect::Kind::Opaque);
  const Inspection many = leader.inspect(std::vector<std::string>(100, "a"), Detail::WithPresence);
  EXPECT_EQ(many.outcome, StoreOutcome::Done) << leader.reason;
  EXPECT_THAT(many.keys, testing::Each(testing::Property(&KeyState::is_present, true)));
}

TEST_P(RedisLog, ALeaderServesNothingFromAFlushedServer) {
  for (const char* const flush : {"FLUSHALL", "FLUSHDB"}) {
    for (const bool only_reads : {false, true}) {
      LogNode node;
      node.lead_one("SET k 5");
      node.ask(flush);
      node.only_reads = only_reads;
      node.lead_one(only_reads ? "GET k" : "INCR k");
      EXPECT_EQ(node.executed.outcome, StoreOutcome::Failed);
      node.await_reopening();
      EXPECT_FALSE(node.opening.is_intact);
      EXPECT_TRUE(node.opening.hard_states.empty());
      EXPECT_EQ(node.step_of("k"), 0U);
      EXPECT_FALSE(node.state_of("k").is_present());
    }
  }
}

TEST_P(RedisLog, ALeaderServesNothingFromAFlushedNumberedDatabase) {
  for (const bool only_reads : {false, true}) {
    LogNode node;
    node.lead({"SET other 1", "SELECT 3", "SET k 5"});
    node.servers[0]->ask("SELECT 3\r\nFLUSHDB\r\n");
    node.only_reads = only_reads;
    node.lead({"SELECT 3", only_reads ? "GET k" : "INCR k"});
    EXPECT_EQ(node.executed.outcome, StoreOutcome::Failed);
    node.await_reopening();
    EXPECT_FALSE(node.opening.is_intact);
  }
}

TEST_P(RedisLog, APoolDividesCommandsWithKeysOnSeveralServers) {
  LogNode pool(rig::kRedisPool);
  LogNode single;
  EXPECT_THAT(pool.lead({"MSET a 1 b 2 c 3 d 4 e 5 f 6 a 7", "INCR b", "EXISTS a b c d e f a x",
                         "DEL c d e c x", "MGET a b c d e f", "MSETNX a 1 b 2 c 3 d 4 e 5 f 6"}),
              ElementsAre("+OK\r\n", ":3\r\n", ":7\r\n", ":3\r\n",
                          "*6\r\n$1\r\n7\r\n$1\r\n3\r\n$-1\r\n$-1\r\n$-1\r\n$1\r\n6\r\n",
                          StartsWith("-CROSSSLOT")));
  expect_to_follow(pool, single);
  single.lead_one("BITOP OR x a b c d e f");
  EXPECT_THAT(pool.follow(single).missed, ElementsAre(0));
  pool.only_reads = true;
  EXPECT_THAT(pool.lead_one("SUNION a b c d e f"), StartsWith("-CROSSSLOT"));
}

TEST_P(RedisLog, APoolRefusesAllOfAWriteThatAnotherNodeCouldNotStore) {
  LogNode pool(rig::kRedisPool);
  pool.peer_item_bytes_max = 1000;
  Line write("MSET a 1 b 2 c 3 d 4 e 5 f");
  write.emplace_back(1000, 'x');
  EXPECT_THAT(pool.lead({write, "EXISTS a b c d e f"}),
              ElementsAre(HasSubstr("on another node"), ":0\r\n"));
}

TEST_P(RedisLog, APoolClosesIfOnlySomeServersTakeTheWork) {
  LogNode pool(rig::kRedisPool);
  pool.lead({});
  pool.ask("CONFIG SET min-replicas-to-write 1");
  pool.lead({});
  EXPECT_EQ(pool.executed.outcome, StoreOutcome::Failed);
  EXPECT_THAT(pool.reason, HasSubstr("only some servers"));
  EXPECT_THAT(pool.hard_state_after_restart(), ElementsAre("1", "2"));
  pool.lead({});
  EXPECT_EQ(pool.executed.outcome, StoreOutcome::Rejected);
}

}  // namespace
}  // namespace kvferry::convergence::redis_execute_test
