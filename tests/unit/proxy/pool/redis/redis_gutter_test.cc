// Keys of Redis servers that are down: what another pool gets of them, and how that is kept from
// living on there.
#include "proxy/pool/redis/redis_gutter.h"

#include <string>
#include <vector>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_gutter_test {
namespace {

using test::Outcome;

/// Keeps the bytes that it is sent, and answers at once.
class Keeper final : public call::Target {
 public:
  using call::Target::send;
  void send(call::Call& call, const redis::Request& request) override {
    got.emplace_back(request.bytes);
    const bool is_old = request.args.back() == "LT" && knows_no_lt;
    const std::string answer = is_old ? "-ERR wrong number of arguments\r\n" : reply;
    call::answer(call, answer, call::redis_reply_code(answer[0], answer[1]));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    got.emplace_back(block.bytes);
    call::answer(call, "*0\r\n", memcache::ReplyCode::Value);
  }
  std::vector<std::string> got;
  std::string reply = ":1\r\n";
  bool knows_no_lt = false;
};

class RedisGutterTest : public RedisPoolRig {
 protected:
  /// A pool of two backends of which the second is down.
  void make_half() {
    start(2);
    auto without = std::make_shared<PoolSnapshot>(*snapshot_);
    without->options.on_down = backend::OnDown::Pool;
    without->options.gutter = {.pool = "other", .ttl = base::Millis(9500)};
    without->placement =
        placement::Placement::make(without->options.placement, without->options.servers,
                                   {true, false}, placement::Placement::Absent::Vacant)
            .value();
    pool_ = std::make_unique<RedisPool>(context(), without);
    pool_->set_gutter(&keeper_);
  }
  std::string shorten(const std::string& key) const { return resp({"PEXPIRE", key, "9500", "LT"}); }

  Keeper keeper_;
};

TEST_P(RedisGutterTest, WhatIsWrittenThereEnds) {
  make_half();
  EXPECT_EQ(send({"GET", key(1)}).bytes, ":1\r\n");
  EXPECT_EQ(keeper_.got, std::vector<std::string>{resp({"GET", key(1)})});
  keeper_.got.clear();
  EXPECT_EQ(send({"LPUSH", key(1), "a"}).bytes, ":1\r\n");
  EXPECT_EQ(keeper_.got, (std::vector<std::string>{resp({"LPUSH", key(1), "a"}), shorten(key(1))}));
  keeper_.got.clear();
  send({"EVAL", "return 1", "2", key(1), key(1, 1)});
  EXPECT_EQ(keeper_.got.size(), 3U);
  EXPECT_EQ(calls_.live(), 0U);
}

TEST_P(RedisGutterTest, ServersWithoutTheConditionAreToldPlainly) {
  make_half();
  keeper_.knows_no_lt = true;
  EXPECT_EQ(send({"SET", key(1), "a"}).bytes, ":1\r\n");
  EXPECT_EQ(keeper_.got.back(), resp({"PEXPIRE", key(1), "9500"}));
}

TEST_P(RedisGutterTest, SplitCommandsAskBoth) {
  make_half();
  Outcome& del = send({"DEL", key(0), key(1), key(1, 1)});
  expect_received(0, resp({"DEL", key(0)}));
  reply(0, ":1\r\n");
  ASSERT_TRUE(wait_for(del));
  EXPECT_EQ(del.bytes, ":2\r\n");
  EXPECT_EQ(keeper_.got.front(), resp({"DEL", key(1), key(1, 1)}));
  keeper_.got.clear();
  EXPECT_EQ(send({"MSET", key(1), "a", key(1, 1), "b"}).bytes, ":1\r\n");
  EXPECT_EQ(keeper_.got.front(), resp({"MSET", key(1), "a", key(1, 1), "b"}));
}

TEST_P(RedisGutterTest, TransactionsGoThereWhole) {
  make_half();
  Outcome& exec = sink_.make(memcache::Command::Unknown);
  with_block({{"SET", key(1), "a"}, {"GET", key(1)}},
             [&](const redis::Block& block) { pool_->execute(*exec.call, block); });
  EXPECT_EQ(exec.bytes, "*0\r\n");
  EXPECT_EQ(keeper_.got.size(), 2U);
  EXPECT_EQ(keeper_.got.back(), shorten(key(1)));
}

TEST_P(RedisGutterTest, WhatIsNotAboutAKeyStays) {
  make_half();
  const std::string refusal = "-UNAVAIL kvferry: no usable backend (pool p)\r\n";
  EXPECT_EQ(send({"PUBLISH", key(1), "a"}).bytes, refusal);
  Outcome& watch = sink_.make(memcache::Command::Unknown);
  with_request({"BLPOP", key(1), "0"}, [&](const redis::Request& request) {
    EXPECT_EQ(pool_->pin(*watch.call, request, call::PinUse::Waiting), nullptr);
  });
  EXPECT_EQ(watch.bytes, refusal);
  EXPECT_TRUE(keeper_.got.empty());
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisGutterTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_gutter_test
