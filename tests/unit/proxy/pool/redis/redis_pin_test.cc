// Connections that belong to one client of Redis: watched keys, requests that wait, what is left
// behind, limits, and how they are lost.
#include "proxy/pool/redis/redis_pin.h"

#include <utility>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_pin_test {
namespace {

using call::PinUse;
using test::Outcome;

const std::string kAskId = "*2\r\n$6\r\nCLIENT\r\n$2\r\nID\r\n";
const std::string kUnwatch = "*1\r\n$7\r\nUNWATCH\r\n";

class RedisPinTest : public RedisPoolRig {
 protected:
  struct Held {
    call::RedisPinPtr pin;  // Null: it was refused.
    Outcome* first;         // What became of the first request.
  };

  /// Gets a pin for `words` and sends them there.
  Held hold(const Words& words, PinUse use = PinUse::Transaction) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    call::RedisPinPtr pin;
    with_request(words, [&](const redis::Request& request) {
      pin = pool_->pin(*outcome.call, request, use);
      if (pin != nullptr) {
        pin->send(*outcome.call, request);
      }
    });
    return {.pin = std::move(pin), .first = &outcome};
  }
  Held wait_for_item(const Words& words) { return hold(words, PinUse::Waiting); }
  Outcome& send_to(const Held& held, const Words& words) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_request(words,
                 [&](const redis::Request& request) { held.pin->send(*outcome.call, request); });
    return outcome;
  }
  Outcome& execute(const Held& held, const std::vector<Words>& requests) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_block(requests,
               [&](const redis::Block& block) { held.pin->execute(*outcome.call, block); });
    return outcome;
  }
  /// Waits for `bytes` on the `index`-th connection to `backend`, and takes them.
  void expect_at(std::size_t backend, std::size_t index, std::string_view bytes) {
    auto& peers = fakes_[backend]->peers;
    ASSERT_TRUE(run_until(
        [&] { return peers.size() > index && peers[index]->data.size() >= bytes.size(); }));
    ASSERT_EQ(peers[index]->take(), bytes);
  }
  void reply_at(std::size_t backend, std::size_t index, std::string_view bytes) {
    fakes_[backend]->peer(index).send(bytes);
  }
  const backend::BackendStats& stats(std::size_t backend) const {
    return pool_->backends()[backend]->stats();
  }
};

TEST_P(RedisPinTest, ATransactionRunsWhereItsKeysAreWatched) {
  make(2);
  send({"GET", key(1)});
  expect_at(1, 0, resp({"GET", key(1)}));
  const Held watch = hold({"WATCH", key(1)});
  Outcome& get = send_to(watch, {"GET", key(1)});
  expect_at(1, 1, resp({"WATCH", key(1)}) + resp({"GET", key(1)}));
  reply_at(1, 1, "+OK\r\n$1\r\n5\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(get.bytes, "$1\r\n5\r\n");
  EXPECT_EQ(stats(1).pins.get(), 1U);
  Outcome& block = execute(watch, {{"SET", key(1), "6"}});
  expect_at(1, 1, resp({"MULTI"}) + resp({"SET", key(1), "6"}) + resp({"EXEC"}));
  reply_at(1, 1, "+OK\r\n+QUEUED\r\n*-1\r\n");
  ASSERT_TRUE(wait_for(block));
  EXPECT_EQ(block.bytes, "*-1\r\n");
  EXPECT_FALSE(watch.pin->is_lost());
  EXPECT_EQ(stats(1).watch_lost.get(), 0U);
}

TEST_P(RedisPinTest, TheNextClientGetsAConnectionThatWatchesNothing) {
  make(1);
  Held first = hold({"WATCH", "a"});
  expect_at(0, 0, resp({"WATCH", "a"}));
  reply_at(0, 0, "+OK\r\n");
  ASSERT_TRUE(wait_for(*first.first));
  first.pin.reset();
  EXPECT_EQ(stats(0).pins.get(), 0U);
  expect_at(0, 0, kUnwatch);
  Held second = hold({"WATCH", "b"});
  expect_at(0, 1, resp({"WATCH", "b"}));  // The first one is not clean yet.
  reply_at(0, 0, "+OK\r\n");
  rig_.run_turns(5);
  Held third = hold({"WATCH", "c"});
  expect_at(0, 0, resp({"WATCH", "c"}));
  // A transaction that has run leaves nothing behind.
  Outcome& block = execute(third, {{"GET", "c"}});
  expect_at(0, 0, resp({"MULTI"}) + resp({"GET", "c"}) + resp({"EXEC"}));
  reply_at(0, 0, "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
  ASSERT_TRUE(wait_for(block));
  third.pin.reset();
  const Held fourth = hold({"WATCH", "d"});
  expect_at(0, 0, resp({"WATCH", "d"}));
  EXPECT_EQ(fakes_[0]->peers.size(), 2U);
}

TEST_P(RedisPinTest, AnAbortedTransactionIsCleanedUpBehind) {
  make(1);
  Held watch = hold({"WATCH", "a"});
  Outcome& block = execute(watch, {{"SET", "a", "1"}});
  expect_at(0, 0,
            resp({"WATCH", "a"}) + resp({"MULTI"}) + resp({"SET", "a", "1"}) + resp({"EXEC"}));
  reply_at(0, 0, "+OK\r\n+OK\r\n-OOM no\r\n-EXECABORT because\r\n");
  ASSERT_TRUE(wait_for(block));
  watch.pin.reset();
  expect_at(0, 0, kUnwatch);
  reply_at(0, 0, "-NOPERM no unwatch\r\n");
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peer().is_gone(); })) << "it is in doubt";
}

TEST_P(RedisPinTest, WhatTheServerHasQueuedIsDiscarded) {
  make(1);
  Held held = hold({"MULTI"});
  send_to(held, {"SET", "a", "1"});
  held.pin.reset();
  expect_at(0, 0, resp({"MULTI"}) + resp({"SET", "a", "1"}) + resp({"DISCARD"}));
  reply_at(0, 0, "+OK\r\n+QUEUED\r\n+OK\r\n");
  ASSERT_TRUE(run_until([&] { return pool_->is_drained(); }));
}

TEST_P(RedisPinTest, ADatabaseIsThatOfTheBackendAndTheConnectionGoesWithIt) {
  options_.redis.db_base = 4;
  make(1);
  Held watch = hold({"WATCH", "a"});
  expect_at(0, 0, resp({"SELECT", "4"}));
  reply_at(0, 0, "+OK\r\n");
  Outcome& select = send_to(watch, {"SELECT", "3"});
  expect_at(0, 0, resp({"WATCH", "a"}) + resp({"SELECT", "7"}));
  reply_at(0, 0, "+OK\r\n+OK\r\n");
  ASSERT_TRUE(wait_for(select));
  watch.pin.reset();
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peer().is_gone(); }));
}

TEST_P(RedisPinTest, ARequestThatWaitsIsGivenUpWithItsClient) {
  make(1);
  Held waiting = wait_for_item({"BLPOP", "q", "0"});
  expect_at(0, 0, kAskId + resp({"BLPOP", "q", "0"}));
  reply_at(0, 0, ":7\r\n");
  rig_.run_turns(5);
  EXPECT_EQ(stats(0).waiting.get(), 1U);
  EXPECT_FALSE(waiting.first->is_done);
  waiting.pin.reset();
  EXPECT_TRUE(waiting.first->is_failure());
  EXPECT_EQ(stats(0).waiting.get(), 0U);
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peer().is_gone(); }));
  EXPECT_TRUE(events_.failures.empty()) << "the backend has done nothing wrong";
}

TEST_P(RedisPinTest, AnAnsweredConnectionServesTheNextOneThatWaits) {
  make(1);
  for (int round = 0; round < 3; ++round) {
    Held waiting = wait_for_item({"BLPOP", "q", "0"});
    expect_at(0, 0, (round == 0 ? kAskId : "") + resp({"BLPOP", "q", "0"}));
    reply_at(0, 0, round == 0 ? ":7\r\n" : "");
    reply_at(0, 0, "*2\r\n$1\r\nq\r\n$1\r\nx\r\n");
    ASSERT_TRUE(wait_for(*waiting.first));
    EXPECT_EQ(waiting.first->bytes, "*2\r\n$1\r\nq\r\n$1\r\nx\r\n");
  }
  EXPECT_EQ(fakes_[0]->peers.size(), 1U);
  base::HistogramSum latencies;
  latencies.add(stats(0).latency);
  EXPECT_EQ(latencies.total(), 0U) << "waiting is no latency";
}

TEST_P(RedisPinTest, EndsARequestThatWaits) {
  make(1);
  const Held waiting = wait_for_item({"BLPOP", "q", "0"});
  Outcome& early = sink_.make();
  waiting.pin->unblock(*early.call, call::Unblocking::Error);
  expect_at(0, 0, kAskId + resp({"BLPOP", "q", "0"}));
  EXPECT_FALSE(early.is_done) << "what the server calls the connection is not known yet";
  reply_at(0, 0, ":7\r\n");
  expect_at(0, 1, resp({"CLIENT", "UNBLOCK", "7", "ERROR"}));
  reply_at(0, 1, ":1\r\n");
  reply_at(0, 0, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
  ASSERT_TRUE(wait_for(early) && wait_for(*waiting.first));
  EXPECT_EQ(early.bytes, ":1\r\n");
  EXPECT_EQ(waiting.first->bytes, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
  Outcome& late = sink_.make();
  waiting.pin->unblock(*late.call, call::Unblocking::Timeout);
  EXPECT_EQ(late.bytes, ":0\r\n");
}

TEST_P(RedisPinTest, ALostConnectionIsNotMadeAnew) {
  make(1);
  const Held watch = hold({"WATCH", "a"});
  expect_at(0, 0, resp({"WATCH", "a"}));
  reply_at(0, 0, "+OK\r\n");
  ASSERT_TRUE(wait_for(*watch.first));
  fakes_[0]->peer().close();
  ASSERT_TRUE(run_until([&] { return watch.pin->is_lost(); }));
  EXPECT_EQ(stats(0).watch_lost.get(), 1U);
  EXPECT_EQ(stats(0).pins.get(), 0U);
  EXPECT_EQ(send_to(watch, {"GET", "a"}).bytes,
            "-UNAVAIL kvferry: connection lost before the command was sent (pool p)\r\n");
  EXPECT_EQ(execute(watch, {{"GET", "a"}}).bytes,
            "-UNAVAIL kvferry: connection lost before the command was sent (pool p)\r\n");
  EXPECT_EQ(fakes_[0]->peers.size(), 1U);
}

TEST_P(RedisPinTest, ABlockOnALostConnectionMayHaveRun) {
  make(1);
  const Held watch = hold({"WATCH", "a"});
  Outcome& block = execute(watch, {{"SET", "a", "1"}});
  expect_at(0, 0,
            resp({"WATCH", "a"}) + resp({"MULTI"}) + resp({"SET", "a", "1"}) + resp({"EXEC"}));
  fakes_[0]->peer().close();
  ASSERT_TRUE(wait_for(block));
  EXPECT_EQ(block.bytes,
            "-UNAVAIL kvferry: connection lost after the command was sent; it may have run (pool "
            "p)\r\n");
  EXPECT_EQ(stats(0).watch_lost.get(), 0U) << "it was not in vain for sure";
}

TEST_P(RedisPinTest, ThereAreOnlySoMany) {
  options_.redis.max_pins = 2;
  options_.redis.max_blocked = 1;
  make(1);
  Held waiting = wait_for_item({"BLPOP", "q", "0"});
  const std::string full = "-OVERLOAD kvferry: no free pinned connection (";
  EXPECT_EQ(wait_for_item({"BLPOP", "q", "0"}).first->bytes, full + "1 in use) (pool p)\r\n");
  Held watch = hold({"WATCH", "a"});
  EXPECT_EQ(hold({"WATCH", "a"}).first->bytes, full + "2 in use) (pool p)\r\n");
  waiting.pin.reset();
  const Held next = hold({"WATCH", "a"});
  EXPECT_TRUE(next.pin != nullptr);
}

TEST_P(RedisPinTest, IdleOnesAreClosed) {
  make(1);
  Held waiting = wait_for_item({"BLPOP", "q", "0"});
  expect_at(0, 0, kAskId + resp({"BLPOP", "q", "0"}));
  reply_at(0, 0, ":7\r\n*-1\r\n");
  ASSERT_TRUE(wait_for(*waiting.first));
  waiting.pin.reset();
  rig_.run_turns(5);
  EXPECT_FALSE(fakes_[0]->peer().is_gone());
  pool_->backends()[0]->pins().close_idle(loop().now());
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peer().is_gone(); }));
}

TEST_P(RedisPinTest, ASilentServerIsWaitedForALittleLongerThanItWasTold) {
  options_.timeout = base::Millis(300);
  make(1);
  const Held waiting = wait_for_item({"BLPOP", "q", "0.02"});
  const Held forever = wait_for_item({"BLPOP", "q", "0"});
  ASSERT_TRUE(wait_for(*waiting.first));
  EXPECT_EQ(waiting.first->bytes,
            "-TIMEOUT kvferry: no answer within 1320 ms; the command may have run (pool p)\r\n");
  EXPECT_FALSE(forever.first->is_done);
}

TEST_P(RedisPinTest, AnUnreachableServerIsNotTriedByEverybody) {
  make(1);
  fakes_[0]->stop();
  const Held first = hold({"WATCH", "a"});
  ASSERT_TRUE(wait_for(*first.first));
  EXPECT_TRUE(first.first->bytes.starts_with("-UNAVAIL kvferry: could not connect to backend: "))
      << first.first->bytes;
  EXPECT_EQ(hold({"WATCH", "a"}).first->bytes, "-UNAVAIL kvferry: no usable backend (pool p)\r\n");
}

TEST_P(RedisPinTest, KeysThatMoveAreLost) {
  make(2);
  const Held stays = hold({"WATCH", key(0)});
  const Held watch = hold({"WATCH", key(1)});
  Held waiting = wait_for_item({"BLPOP", key(1), "0"});
  auto next = std::make_shared<PoolSnapshot>(*snapshot_);
  next->placement =
      placement::Placement::make(next->options.placement, next->options.servers, {true, false})
          .value();
  pool_->apply(next);
  EXPECT_FALSE(stays.pin->is_lost());
  EXPECT_TRUE(watch.pin->is_lost());
  EXPECT_TRUE(waiting.pin->is_lost());
  EXPECT_EQ(waiting.first->bytes,
            "-UNAVAIL kvferry: its keys are on another backend now (pool p)\r\n");
}

TEST_P(RedisPinTest, ARemovedBackendSaysSo) {
  make(1);
  const Held watch = hold({"WATCH", "a"});
  Held waiting = wait_for_item({"BLPOP", "q", "0"});
  expect_at(0, 0, resp({"WATCH", "a"}));
  expect_at(0, 1, kAskId + resp({"BLPOP", "q", "0"}));
  reply_at(0, 0, "+OK\r\n");
  pool_->retire();
  EXPECT_EQ(waiting.first->bytes,
            "-UNAVAIL kvferry: backend was removed; the command may have run (pool p)\r\n");
  EXPECT_TRUE(watch.pin->is_lost());
  ASSERT_TRUE(wait_for(*watch.first));
  EXPECT_FALSE(pool_->is_drained()) << "clients still have what they have lost";
}

TEST_P(RedisPinTest, KeysOfTwoBackendsHaveNoConnectionInCommon) {
  make(2);
  const std::string error = "-CROSSSLOT Keys in request don't hash to the same slot\r\n";
  EXPECT_EQ(hold({"WATCH", key(0), key(1)}).first->bytes, error);
  EXPECT_EQ(wait_for_item({"BLPOP", key(0), key(1), "0"}).first->bytes, error);
  // What is wrong with the number of keys, a server says; it does not wait.
  const Held bad = wait_for_item({"BLMPOP", "0", "x", key(1), "LEFT"});
  EXPECT_TRUE(bad.pin != nullptr);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisPinTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_pin_test
