// Bridges: what each request becomes in the other protocol, and its answer the way back.
#include "proxy/route/bridge/bridge_route.h"

#include "core/protocol/redis_commands/script_cache.h"
#include "tests/unit/proxy/route/redis_rig.h"

namespace kvferry::route::bridge_route_test {
namespace {

base::WallTime fixed_now() {
  return base::WallTime(base::Seconds(1'700'000'000));
}

std::string bulk(std::string_view text) {
  return "$" + std::to_string(text.size()) + "\r\n" + std::string(text) + "\r\n";
}

/// A request as its client writes it, what the other side is asked, says, and what the client gets.
struct Exchange {
  std::string request;
  std::string asked;
  std::string reply;
  std::string answer;
};

class BridgeTest : public RedisRouteTest {
 protected:
  /// For clients of memcached, with the Redis pool x.
  std::unique_ptr<BridgeRoute> to_redis(bool keeps_flags = false) {
    return std::make_unique<BridgeRoute>(
        setup({{&x_, Protocols::Redis}}),
        BridgeOptions{.keeps_flags = keeps_flags, .now = &fixed_now});
  }
  /// For clients of Redis, with the memcached pool a.
  std::unique_ptr<BridgeRoute> to_cache() {
    return std::make_unique<BridgeRoute>(setup({{&a_}}), BridgeOptions{.now = &fixed_now});
  }
  void expect_on_redis(const std::vector<Exchange>& exchanges, bool keeps_flags = false) {
    const auto bridge = to_redis(keeps_flags);
    for (const Exchange& each : exchanges) {
      x_.answer_at_once = each.reply;
      const test::Outcome& outcome = send(*bridge, each.request);
      EXPECT_EQ(outcome.bytes, each.answer) << each.request;
      EXPECT_EQ(x_.take(), each.asked.empty() ? Texts{} : Texts{each.asked}) << each.request;
    }
  }
  void expect_on_cache(const std::vector<Exchange>& exchanges) {
    const auto bridge = to_cache();
    for (const Exchange& each : exchanges) {
      a_.answer_at_once = each.reply;
      const test::Outcome& outcome = ask(*bridge, each.request);
      EXPECT_EQ(outcome.bytes, each.answer) << each.request;
      EXPECT_EQ(a_.take(), each.asked.empty() ? Texts{} : Texts{each.asked}) << each.request;
    }
  }
};

TEST_F(BridgeTest, ReadsForClientsOfMemcached) {
  expect_on_redis({
      {"get k\r\n", "GET k", bulk("abc"), "VALUE k 0 3\r\nabc\r\nEND\r\n"},
      {"get k\r\n", "GET k", "$-1\r\n", "END\r\n"},
      {"gat 60 k\r\n", "GETEX k EX 60", bulk(""), "VALUE k 0 0\r\n\r\nEND\r\n"},
      {"gat 0 k\r\n", "GETEX k PERSIST", "$-1\r\n", "END\r\n"},
      {"gat -1 k\r\n", "GETEX k EXAT 1", bulk("x"), "VALUE k 0 1\r\nx\r\nEND\r\n"},
      {"mg k v k s f Oab\r\n", "GET k", bulk("abc"), "VA 3 kk s3 f0 Oab\r\nabc\r\n"},
      {"mg k\r\n", "GET k", bulk("abc"), "HD\r\n"},
      {"mg k v\r\n", "GET k", "$-1\r\n", "EN\r\n"},
      {"mg k T60 v\r\n", "GETEX k EX 60", bulk("x"), "VA 1\r\nx\r\n"},
      {"get k\r\n", "GET k", "-WRONGTYPE no\r\n", "SERVER_ERROR WRONGTYPE no\r\n"},
      {"mg k v Oab k\r\n", "GET k", "$-1\r\n", "EN Oab kk\r\n"},
      {"mg k h\r\n", "", "x",
       "CLIENT_ERROR kvferry: a bridge to Redis does not support this flag\r\n"},
  });
}

TEST_F(BridgeTest, StoresForClientsOfMemcached) {
  expect_on_redis({
      {"set k 0 0 3\r\nabc\r\n", "SET k abc", "+OK\r\n", "STORED\r\n"},
      {"set k 0 2592000 1\r\nx\r\n", "SET k x EX 2592000", "+OK\r\n", "STORED\r\n"},
      {"set k 0 2592001 1\r\nx\r\n", "SET k x EXAT 2592001", "+OK\r\n", "STORED\r\n"},
      {"set k 0 -1 1\r\nx\r\n", "DEL k", ":0\r\n", "STORED\r\n"},
      {"add k 0 0 1\r\nx\r\n", "SET k x NX", "$-1\r\n", "NOT_STORED\r\n"},
      {"add k 0 -1 1\r\nx\r\n", "EXISTS k", ":0\r\n", "STORED\r\n"},
      {"replace k 0 5 1\r\nx\r\n", "SET k x EX 5 XX", "+OK\r\n", "STORED\r\n"},
      {"set k 7 0 1\r\nx\r\n", "", "x",
       "CLIENT_ERROR kvferry: this bridge to Redis does not store client flags\r\n"},
      {"ms k 1 T5 ME k\r\nx\r\n", "SET k x EX 5 NX", "$-1\r\n", "NS kk\r\n"},
      {"ms k 1\r\nx\r\n", "SET k x", "+OK\r\n", "HD\r\n"},
      {"delete k\r\n", "DEL k", ":1\r\n", "DELETED\r\n"},
      {"md k\r\n", "DEL k", ":0\r\n", "NF\r\n"},
      {"touch k 9\r\n", "EXPIRE k 9", ":0\r\n", "NOT_FOUND\r\n"},
      {"touch k -1\r\n", "DEL k", ":1\r\n", "TOUCHED\r\n"},
  });
}

TEST_F(BridgeTest, KeepsFlagsBeforeValues) {
  const std::string mark = "\xF5\xC1";
  const std::string five = mark + std::string("\x05\x01\0\0", 4);
  const std::string none = mark + std::string(4, '\0');
  expect_on_redis(
      {
          {"set k 261 0 1\r\nx\r\n", "SET k " + five + "x", "+OK\r\n", "STORED\r\n"},
          {"set k 0 0 1\r\nx\r\n", "SET k x", "+OK\r\n", "STORED\r\n"},
          {"set k 0 0 2\r\n" + mark + "\r\n", "SET k " + none + mark, "+OK\r\n", "STORED\r\n"},
          {"get k\r\n", "GET k", bulk(five + "x"), "VALUE k 261 1\r\nx\r\nEND\r\n"},
          {"mg k f v\r\n", "GET k", bulk("plain"), "VA 5 f0\r\nplain\r\n"},
      },
      true);
}

TEST_F(BridgeTest, ScriptsGoWholeOnceThenByTheirDigestAndWholeWhenTheServerLacksThem) {
  const auto bridge = to_redis();
  const std::string words = " 1 k 0 incr 5";
  const test::Outcome& outcome = send(*bridge, "incr k 5\r\n");
  const std::string whole = x_.take().at(0);
  ASSERT_TRUE(whole.starts_with("EVAL ") && whole.ends_with(words)) << whole;
  const std::string body = whole.substr(5, whole.size() - 5 - words.size());
  x_.answer(bulk("7"));
  EXPECT_EQ(outcome.bytes, "7\r\n");
  const test::Outcome& later = send(*bridge, "incr k 5\r\n");
  EXPECT_EQ(x_.take().at(0),
            "EVALSHA " + std::string(redis::ScriptDigest::of(body).text()) + words);
  x_.answer("-NOSCRIPT No matching script. Please use EVAL.\r\n");
  EXPECT_EQ(x_.take().at(0), whole);
  x_.answer(bulk("12"));
  EXPECT_EQ(later.bytes, "12\r\n");
}

TEST_F(BridgeTest, ACasUniqueIsADigestOfTheValue) {
  const auto bridge = to_redis();
  x_.answer_at_once = bulk("abc");
  // SHA1 of "abc": a9993e364706816...
  EXPECT_EQ(send(*bridge, "gets k\r\n").bytes,
            "VALUE k 0 3 " + std::to_string(0xa9993e364706816ULL) + "\r\nabc\r\nEND\r\n");
  x_.take();
  x_.answer_at_once = ":0\r\n";
  EXPECT_EQ(
      send(*bridge, "cas k 0 0 1 " + std::to_string(0xa9993e364706816ULL) + "\r\nx\r\n").bytes,
      "EXISTS\r\n");
  EXPECT_TRUE(x_.take().at(0).ends_with(" 1 k a9993e364706816 x"));
}

TEST_F(BridgeTest, ServesClientsOfRedisFromMemcached) {
  expect_on_cache({
      {"get k", "get k\r\n", "VALUE k 9 3\r\nabc\r\nEND\r\n", "$3\r\nabc\r\n"},
      {"get k", "get k\r\n", "END\r\n", "$-1\r\n"},
      {"set k v", "set k 0 0 1\r\nv\r\n", "STORED\r\n", "+OK\r\n"},
      {"set k v EX 60 NX", "add k 0 60 1\r\nv\r\n", "NOT_STORED\r\n", "$-1\r\n"},
      {"set k v px 1500 xx", "replace k 0 2 1\r\nv\r\n", "STORED\r\n", "+OK\r\n"},
      {"set k v EX 2592001", "set k 0 1702592001 1\r\nv\r\n", "STORED\r\n", "+OK\r\n"},
      {"set k v EXAT 1700000060", "set k 0 1700000060 1\r\nv\r\n", "STORED\r\n", "+OK\r\n"},
      {"setex k 5 v", "set k 0 5 1\r\nv\r\n", "STORED\r\n", "+OK\r\n"},
      {"setnx k v", "add k 0 0 1\r\nv\r\n", "STORED\r\n", ":1\r\n"},
      {"del k", "delete k\r\n", "NOT_FOUND\r\n", ":0\r\n"},
      {"exists k", "mg k\r\n", "HD\r\n", ":1\r\n"},
      {"exists k", "mg k\r\n", "EN\r\n", ":0\r\n"},
      {"incrby k 5", "ma k v N0 J5 D5 MI\r\n", "VA 2\r\n12\r\n", ":12\r\n"},
      {"decrby k -1", "ma k v N0 J1 D1 MI\r\n", "VA 1\r\n1\r\n", ":1\r\n"},
      {"incrby k -5", "", "x",
       "-ERR kvferry: the bridge route refuses 'incrby', because memcached cannot count below 0; "
       "keep this counter in Redis\r\n"},
      {"expire k 10", "touch k 10\r\n", "TOUCHED\r\n", ":1\r\n"},
      {"expire k 0", "delete k\r\n", "DELETED\r\n", ":1\r\n"},
      {"get k", "get k\r\n", "SERVER_ERROR busy\r\n",
       "-ERR kvferry: memcached replied: SERVER_ERROR busy\r\n"},
      {"hget k f", "", "x", "-ERR kvferry: memcached has no equivalent of 'hget'\r\n"},
      {"set k v GET", "", "x",
       "-ERR kvferry: memcached has no equivalent of this option of SET\r\n"},
      {"set k v EXAT 4000000000", "", "x",
       "-ERR kvferry: memcached has no expiry time after January 2038\r\n"},
      {"set k v EX 0", "", "x", "-ERR invalid expire time in 'set' command\r\n"},
      {"pttl k", "mg k t\r\n", "HD t5\r\n", ":5000\r\n"},
      {"ttl k", "mg k t\r\n", "HD t-1\r\n", ":-1\r\n"},
      {"get " + std::string(251, 'k'), "", "x", "$-1\r\n"},
      {"incr " + std::string(251, 'k'), "", "x",
       "-ERR kvferry: a memcached key must have at most 250 bytes and no spaces\r\n"},
  });
}

TEST_F(BridgeTest, AnMgetBecomesOneGetForAPoolThatTakesBatches) {
  BridgeRoute bridge(setup({{.target = &a_, .takes_batches = true}}), {.now = &fixed_now});
  test::Outcome& values = ask(bridge, "mget a b c");
  EXPECT_EQ(a_.take(), Texts{"get a b c\r\n"});
  a_.answer("VALUE a 0 1\r\n1\r\nVALUE c 0 1\r\n3\r\nEND\r\n");
  EXPECT_EQ(values.bytes, "*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n3\r\n");
}

TEST_F(BridgeTest, CommandsOfSeveralKeysAreAskedKeyByKey) {
  const auto bridge = to_cache();
  test::Outcome& values = ask(*bridge, "mget a b c");
  EXPECT_EQ(a_.take(), (Texts{"get a\r\n", "get b\r\n", "get c\r\n"}));
  a_.answer("VALUE a 0 1\r\n1\r\nEND\r\n");
  a_.answer("END\r\n");
  EXPECT_FALSE(values.is_done);
  a_.answer("VALUE c 0 1\r\n3\r\nEND\r\n");
  EXPECT_EQ(values.bytes, "*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n3\r\n");
  a_.answer_at_once = "DELETED\r\n";
  EXPECT_EQ(ask(*bridge, "del a b").bytes, ":2\r\n");
}

TEST_F(BridgeTest, ASilentPoolIsAnErrorOfItsOwn) {
  const auto bridge = to_cache();
  test::Outcome& outcome = ask(*bridge, "get k");
  a_.fail();
  EXPECT_EQ(outcome.bytes,
            "-UNAVAIL kvferry: memcached did not answer; the command may have run\r\n");
}

TEST_F(BridgeTest, WhatItsPoolSpeaksPassesAsItIs) {
  const auto bridge = to_redis();
  x_.answer_at_once = "*0\r\n";
  EXPECT_EQ(ask(*bridge, "lrange k 0 -1").bytes, "*0\r\n");
  EXPECT_EQ(x_.take(), Texts{"lrange k 0 -1"});
}

TEST_F(BridgeTest, ATransactionIsNoneOfMemcached) {
  const auto bridge = to_cache();
  EXPECT_EQ(run_block(*bridge, {"set k 1"}).bytes,
            "-ERR kvferry: memcached has no equivalent of 'exec'\r\n");
}

}  // namespace
}  // namespace kvferry::route::bridge_route_test
