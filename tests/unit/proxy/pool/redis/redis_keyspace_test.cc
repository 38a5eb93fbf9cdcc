// How many keys the servers of a pool have together.
#include "proxy/pool/redis/redis_keyspace.h"

#include <string>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_keyspace_test {
namespace {

TEST(KeyspaceLines, AddsWhatServersTellOfEachDatabase) {
  KeyspaceSums sums;
  add_keyspace(
      "# Keyspace\r\ndb0:keys=5,expires=1,avg_ttl=900\r\ndb3:keys=2,expires=0,avg_ttl=0\r\n", sums);
  add_keyspace("# Keyspace\r\ndb0:keys=7,expires=3,avg_ttl=100,subexpiry=0\r\n", sums);
  add_keyspace("# Keyspace\r\n", sums);
  add_keyspace("db", sums);
  EXPECT_EQ(keyspace_lines(sums, 0, 16),
            "db0:keys=12,expires=4,avg_ttl=300\r\ndb3:keys=2,expires=0,avg_ttl=0\r\n");
  EXPECT_EQ(keyspace_lines(sums, 3, 1), "db0:keys=2,expires=0,avg_ttl=0\r\n");
  EXPECT_EQ(keyspace_lines(sums, 1, 2), "");
}

class RedisKeyspaceTest : public RedisPoolRig {
 protected:
  void ask() {
    pool_->count_keys([this](std::string_view lines) {
      ++told_;
      lines_ = lines;
    });
  }
  std::string lines_;
  int told_ = 0;
};

TEST_P(RedisKeyspaceTest, AsksAllServers) {
  make(2);
  ask();
  const std::string question = resp({"INFO", "keyspace"});
  expect_received(0, question);
  expect_received(1, question);
  reply(1, bulk("# Keyspace\r\ndb0:keys=5,expires=0,avg_ttl=0\r\n"));
  reply(0, bulk("# Keyspace\r\ndb0:keys=2,expires=0,avg_ttl=0\r\n"));
  ASSERT_TRUE(run_until([&] { return told_ != 0; }));
  EXPECT_EQ(lines_, "db0:keys=7,expires=0,avg_ttl=0\r\n");
}

TEST_P(RedisKeyspaceTest, TellsOfServersThatDoNotAnswer) {
  options_.redis.broadcast_timeout = base::Millis(20);
  make(2);
  ask();
  ASSERT_TRUE(run_until([&] { return told_ != 0; }));
  EXPECT_EQ(lines_, "servers_missing:2\r\n");
  pool_->shut();
  EXPECT_EQ(told_, 1);
}

TEST_P(RedisKeyspaceTest, CountsOnlyTheFailedServerAsMissing) {
  make(2);
  ask();
  expect_received(0, resp({"INFO", "keyspace"}));
  expect_received(1, resp({"INFO", "keyspace"}));
  reply(0, bulk("# Keyspace\r\n"));
  reply(1, "-ERR no\r\n");
  ASSERT_TRUE(run_until([&] { return told_ != 0; }));
  EXPECT_EQ(lines_, "servers_missing:1\r\n");
  pool_->shut();
  EXPECT_EQ(told_, 1);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisKeyspaceTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_keyspace_test
