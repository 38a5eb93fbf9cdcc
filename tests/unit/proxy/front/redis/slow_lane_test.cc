// Slow requests of Redis clients go another way than the others.
#include <memory>

#include "tests/unit/proxy/front/redis/resp_rig.h"

namespace kvferry::front::slow_lane_test {
namespace {

using test::Peer;

class SlowLaneTest : public RespRig {
 protected:
  SlowLaneTest() {
    acl::CommandRules rules;
    static_cast<void>(rules.apply("+sort"));
    static_cast<void>(rules.apply("+eval"));
    options_.resp.slow_commands = std::make_shared<const acl::CommandRules>(rules);
    host_.slow = &slow_;
    renew();
  }
  ~SlowLaneTest() override { slow_.finish(); }

  HeldRedisTarget slow_;
};

TEST_P(SlowLaneTest, KeepsTheOrderOfAClient) {
  Peer& client = connect();
  client.send(request({"GET", "a"}) + request({"SORT", "a"}) + request({"GET", "b"}));
  ASSERT_TRUE(wait_for_redis(1));
  rig_.run_turns(3);
  EXPECT_TRUE(slow_.held.empty()) << "it waits for what came before";
  redis_.reply(0, "+A\r\n");
  ASSERT_TRUE(run_until([&] { return slow_.held.size() == 1; }));
  rig_.run_turns(3);
  EXPECT_EQ(redis_.held.size(), 1U) << "what follows waits for it";
  slow_.reply(0, "+S\r\n");
  ASSERT_TRUE(wait_for_redis(2));
  redis_.reply(1, "+B\r\n");
  expect_client(client, "+A\r\n+S\r\n+B\r\n");
}

TEST_P(SlowLaneTest, TransactionsStayWhole) {
  Peer& client = connect();
  client.send(request({"MULTI"}) + request({"SORT", "a"}) + request({"EXEC"}));
  ASSERT_TRUE(wait_for_redis(1));
  EXPECT_EQ(redis_.held[0].command, "block of 1");
  redis_.reply(0, "*0\r\n");
  expect_client(client, "+OK\r\n+QUEUED\r\n*0\r\n");
  client.send(request({"SORT", "a"}));
  ASSERT_TRUE(run_until([&] { return slow_.held.size() == 1; }));
  slow_.reply(0, "*0\r\n");
  expect_client(client, "*0\r\n");
}

TEST_P(SlowLaneTest, InfoTellsWhatServersHave) {
  options_.resp.sums_keyspace = true;
  renew();
  Peer& client = connect();
  client.send(request({"INFO", "Keyspace"}) + request({"INFO", "server"}));
  const std::string told = "# Keyspace\r\ndb0:keys=7,expires=0,avg_ttl=0\r\n";
  expect_client(client,
                "$" + std::to_string(told.size()) + "\r\n" + told + "\r\n$10\r\n# server\r\n\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, SlowLaneTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::front::slow_lane_test
