// The typed failures that routes, bridges and merges report.
#include <chrono>
#include <utility>

#include "proxy/fanout/redis_parts.h"
#include "proxy/fanout/split_get.h"
#include "proxy/route/bridge/bridge_route.h"
#include "proxy/route/failover_routes.h"
#include "proxy/route/passing_routes.h"
#include "proxy/route/replicas/replicating_routes.h"
#include "tests/unit/proxy/route/redis_rig.h"

namespace kvferry::route::route_failures_test {
namespace {

using call::FailureKind;
using call::not_sent;
using call::outcome_unknown;

/// Passes one request at a time to `target`, key by key, and records the failure of its reply.
class FailureProbe final : public call::Target, public call::ReplySink {
 public:
  FailureProbe(call::CallPool& calls, call::Target& target) : calls_(calls), target_(target) {}

  void send(call::Call& call, const memcache::Request& request) override {
    client_ = std::exchange(call.sink, this);
    if (request.key_count > 1) {
      fanout::SplitGet::start(calls_, call, request, target_);
    } else {
      target_.send(call, request);
    }
  }
  void send(call::Call& call, const redis::Request& request) override {
    client_ = std::exchange(call.sink, this);
    if (!fanout::RedisParts::start_each_key(calls_, call, request, target_)) {
      target_.send(call, request);
    }
  }
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    failure = part.failure;
    return client_->on_reply(call, part);
  }

  call::Failure failure;

 private:
  call::CallPool& calls_;
  call::Target& target_;
  call::ReplySink* client_ = nullptr;
};

using RouteFailures = RedisRouteTest;

TEST_F(RouteFailures, AFailoverMayHaveRunIfAnyTryMayHave) {
  FailoverRoute route(setup({{&a_}, {&b_}}), {});
  FailureProbe probe(calls_, route);
  send(probe, "delete k\r\n");
  a_.fail(not_sent(FailureKind::ConnectRefused));
  b_.fail(not_sent(FailureKind::Down));
  EXPECT_EQ(probe.failure, not_sent(FailureKind::Down));

  send(probe, "delete k\r\n");
  a_.fail(outcome_unknown(FailureKind::Timeout));
  b_.fail(not_sent(FailureKind::Down));
  EXPECT_EQ(probe.failure, outcome_unknown(FailureKind::Down));

  send(probe, "delete k\r\n");
  a_.fail();
  b_.answer("SERVER_ERROR out of memory\r\n");
  EXPECT_FALSE(probe.failure) << "the error is the backend's own";
}

TEST_F(RouteFailures, AMirrorInFlightMayRun) {
  SplitRoute route(setup({{&x_, Protocols::Redis}, {&y_, Protocols::Redis}}));
  FailureProbe probe(calls_, route);
  ask(probe, "set k v");
  x_.fail("-UNAVAIL down\r\n", not_sent(FailureKind::Down));
  EXPECT_EQ(probe.failure, outcome_unknown(FailureKind::Down));
  y_.answer("+OK\r\n");
}

TEST_F(RouteFailures, AChildOfTheOtherProtocolIsNotSentTheRequest) {
  DirectRoute to_redis(redis_setup());
  FailureProbe memcache_probe(calls_, to_redis);
  EXPECT_EQ(send(memcache_probe, "get k\r\n").bytes, kBackendFailureLine);
  EXPECT_EQ(memcache_probe.failure, not_sent(FailureKind::Rejected));

  AllSyncRoute to_memcache(all());
  FailureProbe redis_probe(calls_, to_memcache);
  ask(redis_probe, "get k");
  EXPECT_EQ(redis_probe.failure, not_sent(FailureKind::Rejected));
}

TEST_F(RouteFailures, ABridgeKeepsTheFailureInBothDirections) {
  const BridgeOptions options{.now = &std::chrono::system_clock::now};
  BridgeRoute to_redis(setup({{&x_, Protocols::Redis}}), options);
  FailureProbe memcache_probe(calls_, to_redis);
  send(memcache_probe, "get k\r\n");
  x_.fail("-UNAVAIL down\r\n", not_sent(FailureKind::Down));
  EXPECT_EQ(memcache_probe.failure, not_sent(FailureKind::Down));

  BridgeRoute to_memcache(setup({{&a_}}), options);
  FailureProbe redis_probe(calls_, to_memcache);
  ask(redis_probe, "get k");
  a_.fail(outcome_unknown(FailureKind::Timeout));
  EXPECT_EQ(redis_probe.failure, outcome_unknown(FailureKind::Timeout));
  ask(redis_probe, "lrange k 0 -1");
  EXPECT_EQ(redis_probe.failure, not_sent(FailureKind::Rejected));
  EXPECT_EQ(ask(redis_probe, "set k v ex").bytes, "-ERR syntax error\r\n");
  EXPECT_FALSE(redis_probe.failure) << "a Redis server would say the same";
}

TEST_F(RouteFailures, AMergedRedisReplyHasTheFirstFailure) {
  FailureProbe probe(calls_, x_);
  ask(probe, "del a b");
  x_.fail("-UNAVAIL down\r\n", not_sent(FailureKind::Down));
  x_.fail("-OVERLOAD full\r\n", not_sent(FailureKind::Overload));
  EXPECT_EQ(probe.failure, not_sent(FailureKind::Down));

  ask(probe, "del a b");
  x_.answer(":1\r\n");
  x_.fail("-UNAVAIL down\r\n", not_sent(FailureKind::Down));
  EXPECT_EQ(probe.failure, outcome_unknown(FailureKind::Down));

  ask(probe, "mget a b");
  x_.answer("-LOADING wait\r\n");
  x_.answer("*1\r\n$-1\r\n");
  EXPECT_FALSE(probe.failure);
}

TEST_F(RouteFailures, AMergedGetHasTheFirstFailure) {
  FailureProbe probe(calls_, a_);
  send(probe, "get a b\r\n");
  a_.answer("END\r\n");
  a_.fail(not_sent(FailureKind::Down));
  EXPECT_EQ(probe.failure, outcome_unknown(FailureKind::Down));
}

}  // namespace
}  // namespace kvferry::route::route_failures_test
