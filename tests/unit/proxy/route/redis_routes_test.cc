// Native routes with clients of Redis: each kind by itself, and trees of them.
#include <map>

#include "proxy/route/failover_routes.h"
#include "proxy/route/passing_routes.h"
#include "proxy/route/rename/rename_route.h"
#include "proxy/route/replicas/replicating_routes.h"
#include "proxy/route/route_tree.h"
#include "proxy/route/selecting_routes.h"
#include "tests/unit/proxy/route/redis_rig.h"

namespace kvferry::route::redis_routes_test {
namespace {

class RedisKindsTest : public RedisRouteTest {};

TEST_F(RedisKindsTest, AFailoverGoesOnAfterErrors) {
  FailoverRoute route(redis_setup(), {});
  test::Outcome& outcome = ask(route, "get k");
  EXPECT_EQ(x_.take(), Texts{"get k"});
  x_.answer("-LOADING Redis is loading the dataset in memory\r\n");
  EXPECT_EQ(y_.take(), Texts{"get k"}) << "the client's bytes are gone by now";
  y_.answer("$1\r\na\r\n");
  EXPECT_EQ(outcome.bytes, "$1\r\na\r\n");
  EXPECT_EQ(outcome.code, memcache::ReplyCode::Value);
  EXPECT_TRUE(z_.take().empty());
}

TEST_F(RedisKindsTest, AFailoverShowsTheLastErrorWhenAllFail) {
  FailoverRoute route(redis_setup(), {});
  x_.answer_at_once = y_.answer_at_once = "-ERR one\r\n";
  z_.answer_at_once = "-ERR last\r\n";
  EXPECT_EQ(ask(route, "get k").bytes, "-ERR last\r\n");
}

TEST_F(RedisKindsTest, MissesAreTriedElsewhereWhereTheyAreToBe) {
  FailoverRoute route(redis_setup(), {.goes_on_after_miss = true});
  x_.answer_at_once = "*0\r\n";
  y_.answer_at_once = "*1\r\n$1\r\na\r\n";
  EXPECT_EQ(ask(route, "lrange k 0 -1").bytes, "*1\r\n$1\r\na\r\n");
}

TEST_F(RedisKindsTest, ATransactionGoesTheSameWays) {
  FailoverRoute route(redis_setup(), {});
  test::Outcome& outcome = run_block(route, {"set k 1", "incr k"});
  x_.fail("-UNAVAIL gone\r\n", call::not_sent(call::FailureKind::Down));
  EXPECT_EQ(y_.take(), Texts{"multi; set k 1; incr k"});
  y_.answer("*2\r\n+OK\r\n:2\r\n");
  EXPECT_EQ(outcome.bytes, "*2\r\n+OK\r\n:2\r\n");
  x_.take();
}

TEST_F(RedisKindsTest, WhatWaitsGoesToOneChildAlone) {
  AllSyncRoute all(redis_setup());
  test::Outcome& outcome = ask(all, "blpop k 0");
  EXPECT_EQ(x_.take(), Texts{"blpop k 0"});
  EXPECT_TRUE(y_.take().empty());
  x_.answer("*-1\r\n");
  EXPECT_EQ(outcome.bytes, "*-1\r\n");
}

TEST_F(RedisKindsTest, WritesToAllAnswerWithTheFirstError) {
  AllSyncRoute all(redis_setup());
  test::Outcome& outcome = ask(all, "set k v");
  x_.answer("+OK\r\n");
  y_.answer("-ERR no\r\n");
  EXPECT_FALSE(outcome.is_done);
  z_.answer("+OK\r\n");
  EXPECT_EQ(outcome.bytes,
            "-ERR kvferry: the command has run on one child of the route, but another child "
            "answered: ERR no\r\n");
}

TEST_F(RedisKindsTest, AWriteThatNeedsTheOldValueDeletesItsKeysOnTheFurtherChildren) {
  AllSyncRoute all(redis_setup());
  x_.answer_at_once = ":7\r\n";
  y_.answer_at_once = z_.answer_at_once = ":0\r\n";
  EXPECT_EQ(ask(all, "sunionstore k a b").bytes, ":7\r\n");
  ask(all, "scard k");
  ask(all, "set k v nx");
  ask(all, "set k v ex 5");
  EXPECT_EQ(y_.take(), (Texts{"DEL k", "DEL k", "set k v ex 5"}));
}

TEST_F(RedisKindsTest, AnswersOfNobodyAreThoseOfAnEmptyServer) {
  AllAsyncRoute all(redis_setup());
  EXPECT_EQ(ask(all, "hgetall k", resp::Version::Three).bytes, "%0\r\n");
  x_.answer("%0\r\n");
  NullRoute null(setup({}));
  EXPECT_EQ(ask(null, "del a b").bytes, ":0\r\n");
}

TEST_F(RedisKindsTest, ATimeoutIsAnError) {
  AllFastestRoute fastest(redis_setup(), false, base::Micros(1000));
  test::Outcome& outcome = ask(fastest, "get k");
  ASSERT_TRUE(rig_.run_until([&] { return outcome.is_done; }));
  EXPECT_TRUE(outcome.bytes.starts_with("-TIMEOUT kvferry: no reply within"));
  for (FakeRedis* target : {&x_, &y_, &z_}) {
    target->answer("$-1\r\n");
  }
}

TEST_F(RedisKindsTest, AMirrorGetsWritesAndTheSameShareOfKeys) {
  SplitRoute writes(redis_setup(), {.writes_only = true});
  x_.answer_at_once = y_.answer_at_once = z_.answer_at_once = "+OK\r\n";
  ask(writes, "get k");
  EXPECT_TRUE(y_.take().empty());
  ask(writes, "set k v");
  run_block(writes, {"get k"});
  EXPECT_EQ(y_.take(), (Texts{"set k v", "multi; get k"}));

  SplitRoute some(redis_setup(), {.percent = 25});
  std::vector<std::string> first;
  for (int turn = 0; turn < 2; ++turn) {
    y_.take();
    for (int i = 0; i < 400; ++i) {
      ask(some, "get key" + std::to_string(i));
    }
    if (turn == 0) {
      first = y_.take();
    }
  }
  EXPECT_GT(first.size(), 60U);
  EXPECT_LT(first.size(), 140U);
  EXPECT_EQ(y_.take(), first);
}

TEST_F(RedisKindsTest, ALimitIsAnError) {
  RateLimitRoute limit(redis_setup(),
                       TokenBucket({.limit = 2, .tick = base::Millis(3600000)}, rig_.loop->now()),
                       false);
  x_.answer_at_once = "+OK\r\n";
  EXPECT_EQ(ask(limit, "set k v").bytes, "+OK\r\n");
  EXPECT_TRUE(ask(limit, "set k v").bytes.starts_with("-OVERLOAD kvferry: rate limit"));
  EXPECT_EQ(host_.of(RouteEvent::Refused), 1);
}

TEST_F(RedisKindsTest, WhatSpeaksMemcachedIsAnErrorForClientsOfRedis) {
  DirectRoute direct(setup({{.target = &a_}}));
  EXPECT_TRUE(ask(direct, "get k").is_failure());
  SplitRoute waiting(setup({{.target = &a_}}));
  EXPECT_TRUE(ask(waiting, "get k").bytes.starts_with("-ERR kvferry: the target of this route"));
  SplitRoute other(redis_setup());
  EXPECT_EQ(send(other, "get k\r\n").bytes, "SERVER_ERROR backend failure\r\n");
}

class RedisTreeTest : public RedisRouteTest {
 protected:
  static RouteSpec pool(std::string name) {
    RouteSpec spec;
    spec.pool_name = std::move(name);
    return spec;
  }
  static RouteSpec route(RouteKind kind, std::vector<RouteSpec> children) {
    RouteSpec spec;
    spec.kind = kind;
    spec.children = std::move(children);
    return spec;
  }
  static RouteSpec prefixes(std::vector<std::string> texts, std::vector<RouteSpec> children) {
    RouteSpec spec = route(RouteKind::Prefixes, std::move(children));
    spec.key_prefixes = std::move(texts);
    return spec;
  }
  std::unique_ptr<RouteTree> make(const RouteSpec& spec) {
    return std::make_unique<RouteTree>(
        RouteTree::Setup{.loop = *rig_.loop,
                         .calls = calls_,
                         .budget = budget_,
                         .order = order_,
                         .shared = shared_,
                         .pool = [this](std::string_view name) -> call::Target& {
                           return name == "x" ? x_ : name == "y" ? y_ : z_;
                         },
                         .is_redis = true,
                         .counter = [this](std::string_view) { return &counter_; },
                         .buckets = {}},
        spec);
  }

  base::Counter counter_;
  RoutesShared shared_;
};

TEST_F(RedisTreeTest, KeysLeadToTheLongestPrefix) {
  const auto tree = make(prefixes({"u:", "u:9"}, {pool("x"), pool("y"), pool("z")}));
  x_.answer_at_once = y_.answer_at_once = z_.answer_at_once = "+OK\r\n";
  for (const char* const text : {"get u:1", "hset u:99 f v", "eval s 1 k", "publish c m"}) {
    ask(*tree, text);
  }
  EXPECT_EQ(x_.take(), Texts{"get u:1"});
  EXPECT_EQ(y_.take(), Texts{"hset u:99 f v"});
  EXPECT_EQ(z_.take(), (Texts{"eval s 1 k", "publish c m"}));
}

TEST_F(RedisTreeTest, SeveralKeysAreDividedAndPutTogether) {
  const auto tree = make(prefixes({"u:", "v:"}, {pool("x"), pool("y"), pool("z")}));
  test::Outcome& values = ask(*tree, "mget u:1 k v:1 u:2 u:1");
  EXPECT_EQ(x_.take(), Texts{"mget u:1 u:2 u:1"});
  EXPECT_EQ(y_.take(), Texts{"mget v:1"});
  EXPECT_EQ(z_.take(), Texts{"mget k"});
  z_.answer("*1\r\n$1\r\nk\r\n");
  x_.answer("*3\r\n$1\r\na\r\n$-1\r\n$1\r\na\r\n");
  y_.answer("*1\r\n$-1\r\n");
  EXPECT_EQ(values.bytes, "*5\r\n$1\r\na\r\n$1\r\nk\r\n$-1\r\n$-1\r\n$1\r\na\r\n");

  test::Outcome& written = ask(*tree, "mset u:1 a k b");
  EXPECT_EQ(x_.take(), Texts{"mset u:1 a"});
  EXPECT_EQ(z_.take(), Texts{"mset k b"});
  x_.answer("+OK\r\n");
  z_.answer("+OK\r\n");
  EXPECT_EQ(written.bytes, "+OK\r\n");

  test::Outcome& whole = ask(*tree, "del u:1 u:2");
  EXPECT_EQ(x_.take(), Texts{"del u:1 u:2"});
  x_.answer(":2\r\n");
  EXPECT_EQ(whole.bytes, ":2\r\n");
}

TEST_F(RedisTreeTest, APartThatFailsIsTold) {
  const auto tree = make(prefixes({"u:"}, {pool("x"), pool("y")}));
  test::Outcome& deleted = ask(*tree, "del u:1 k");
  x_.answer(":1\r\n");
  y_.answer("-UNAVAIL kvferry: no usable backend\r\n");
  EXPECT_EQ(deleted.bytes,
            "-PARTIAL kvferry: DEL finished on 1 of 2 shards (1 counted); first failure: UNAVAIL "
            "kvferry: no usable backend\r\n");
  test::Outcome& read = ask(*tree, "mget u:1 k");
  x_.answer("-ERR x\r\n");
  y_.answer("*1\r\n$-1\r\n");
  EXPECT_EQ(read.bytes, "-ERR x\r\n");
  test::Outcome& odd = ask(*tree, "mget u:1 k");
  x_.answer("*2\r\n$-1\r\n$-1\r\n");
  y_.answer("*1\r\n$-1\r\n");
  EXPECT_TRUE(odd.bytes.starts_with("-BADREPLY"));
}

TEST_F(RedisTreeTest, CommandsThatCannotBeDividedNeedOneWay) {
  const auto tree = make(prefixes({"u:"}, {pool("x"), pool("y")}));
  EXPECT_EQ(ask(*tree, "rename u:1 k").bytes,
            "-CROSSSLOT Keys in request don't hash to the same slot\r\n");
  test::Outcome& good = ask(*tree, "rename u:1 u:2");
  x_.answer("+OK\r\n");
  EXPECT_EQ(good.bytes, "+OK\r\n");
}

TEST_F(RedisTreeTest, CommandsForAllServersGoToAllRoutes) {
  const auto tree = make(prefixes({"u:", "v:"}, {pool("x"), pool("y"), pool("x")}));
  test::Outcome& size = ask(*tree, "dbsize");
  x_.answer(":3\r\n");
  y_.answer(":4\r\n");
  EXPECT_EQ(size.bytes, ":7\r\n");
  EXPECT_TRUE(ask(*tree, "scan 0").bytes.starts_with("-ERR kvferry: cannot scan"));
  const auto single = make(prefixes({"u:"}, {pool("x"), pool("x")}));
  x_.take();
  ask(*single, "scan 0");
  EXPECT_EQ(x_.take(), Texts{"scan 0"});
  x_.answer("*2\r\n$1\r\n0\r\n*0\r\n");
}

TEST_F(RedisTreeTest, WithoutARouteThereIsAnError) {
  const auto tree = make(prefixes({"u:"}, {pool("x")}));
  EXPECT_EQ(ask(*tree, "get k").bytes, "-ERR kvferry: no route for this request\r\n");
  EXPECT_TRUE(ask(*tree, "mget u:1 k").is_failure());
  call::BlockPlace place;
  EXPECT_EQ(join(*tree, "get k", place), "ERR kvferry: no route for this request");
}

TEST_F(RedisTreeTest, ATransactionGoesWhereItsKeysLead) {
  const auto tree =
      make(prefixes({"u:"}, {route(RouteKind::ReadWrite, {pool("x"), pool("y")}), pool("z")}));
  call::BlockPlace place;
  EXPECT_EQ(join(*tree, "ping", place), "");
  EXPECT_EQ(join(*tree, "get u:1", place), "");
  EXPECT_EQ(join(*tree, "get k", place), "CROSSSLOT Keys in request don't hash to the same slot");
  EXPECT_EQ(join(*tree, "get u:2", place), "");
  EXPECT_EQ(y_.joined, (Texts{"get u:1", "get u:2"})) << "it counts as a write";
  y_.unfit = "CROSSSLOT elsewhere";
  EXPECT_EQ(join(*tree, "get u:3", place), y_.unfit);
  y_.answer_at_once = z_.answer_at_once = "*1\r\n$-1\r\n";
  run_block(*tree, {"ping", "get u:1"});
  EXPECT_EQ(y_.take(), Texts{"multi; ping; get u:1"});
  run_block(*tree, {"ping"});
  EXPECT_EQ(z_.take(), Texts{"multi; ping"});
  EXPECT_TRUE(run_block(*tree, {"get k", "get u:1"}).bytes.starts_with("-EXECABORT"))
      << "routes have changed since it was queued";
}

TEST_F(RedisTreeTest, ReadsAndWritesHavePoolsOfTheirOwn) {
  const auto tree = make(prefixes({}, {route(RouteKind::ReadWrite, {pool("x"), pool("y")})}));
  x_.answer_at_once = y_.answer_at_once = "+OK\r\n";
  for (const char* const text : {"get k", "set k v", "mget a b", "json.set k", "publish c m"}) {
    ask(*tree, text);
  }
  EXPECT_EQ(x_.take(), (Texts{"get k", "mget a b"}));
  EXPECT_EQ(y_.take(), (Texts{"set k v", "json.set k", "publish c m"}));
}

TEST_F(RedisTreeTest, CommandsAndCategoriesHaveRoutesOfTheirOwn) {
  RouteSpec commands = route(RouteKind::Commands, {pool("x"), pool("y"), pool("z")});
  commands.redis_commands = {"@hash", "hget"};
  const auto tree = make(prefixes({}, {commands}));
  x_.answer_at_once = y_.answer_at_once = z_.answer_at_once = "+OK\r\n";
  for (const char* const text : {"hget k f", "hset k f v", "get k"}) {
    ask(*tree, text);
  }
  EXPECT_EQ(x_.take(), Texts{"hset k f v"});
  EXPECT_EQ(y_.take(), Texts{"hget k f"});
  EXPECT_EQ(z_.take(), Texts{"get k"});
}

TEST_F(RedisTreeTest, KeysAreRenamedForTheChild) {
  RouteSpec rename = route(RouteKind::Rename, {pool("x")});
  rename.rename.old_prefix = "old:";
  rename.rename.new_prefix = "new:";
  const auto tree = make(prefixes({"old:"}, {rename, pool("y")}));
  test::Outcome& outcome = ask(*tree, "mget old:1 k old:2");
  EXPECT_EQ(x_.take(), Texts{"mget new:1 new:2"});
  EXPECT_EQ(y_.take(), Texts{"mget k"});
  x_.answer("*2\r\n$1\r\na\r\n$1\r\nb\r\n");
  y_.answer("*1\r\n$-1\r\n");
  EXPECT_EQ(outcome.bytes, "*3\r\n$1\r\na\r\n$-1\r\n$1\r\nb\r\n");
  call::BlockPlace place;
  join(*tree, "get old:1", place);
  EXPECT_EQ(x_.joined, Texts{"get new:1"});
  run_block(*tree, {"set old:1 a"});
  EXPECT_EQ(x_.take(), Texts{"multi; set new:1 a"});
  x_.answer("*1\r\n+OK\r\n");
}

TEST_F(RedisTreeTest, IsIdleOnceAllSubRequestsHaveEnded) {
  const auto tree = make(prefixes({}, {route(RouteKind::AllFastest, {pool("x"), pool("y")})}));
  test::Outcome& outcome = ask(*tree, "get k");
  x_.answer("$1\r\na\r\n");
  EXPECT_TRUE(outcome.is_done);
  EXPECT_FALSE(tree->is_idle()) << "y has not answered";
  y_.answer("$-1\r\n");
  EXPECT_TRUE(tree->is_idle());
}

}  // namespace
}  // namespace kvferry::route::redis_routes_test
