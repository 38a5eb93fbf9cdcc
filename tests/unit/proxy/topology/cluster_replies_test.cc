#include "proxy/topology/cluster_replies.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/proxy/topology/replies.h"

namespace kvferry::topology::cluster_replies_test {
namespace {

using test::error_of;
using test::list;
using test::recorded;
using test::Reply;
using Ranges = std::vector<placement::SlotRange>;

Reply node(const char* id, const char* role = "master", const char* health = "online") {
  return list({"id", id, "port", 7000, "endpoint", id, "role", role, "health", health});
}

Reply shard(std::initializer_list<Reply> slots, std::initializer_list<Reply> nodes) {
  return list({"slots", list(slots), "nodes", list(nodes)});
}

base::Result<ClusterMap> shards(std::initializer_list<Reply> entries) {
  return parse_cluster_shards(list(entries), false);
}

void expect_recorded_map(const ClusterMap& map) {
  ASSERT_EQ(map.shards.size(), 2U);
  EXPECT_EQ(map.slot_count, kClusterSlotCount);
  EXPECT_EQ(map.shards[0].slots, (Ranges{{0, 99}, {101, 8191}}));
  EXPECT_EQ(map.shards[1].slots, (Ranges{{100, 100}, {8192, 16383}}));
  EXPECT_EQ(map.shards[0].primary.endpoint, "127.0.0.1");
  EXPECT_EQ(map.shards[0].primary.hostname, "localhost");
  EXPECT_EQ(map.shards[1].replicas.size(), 1U);
  ASSERT_EQ(map.spares.size(), 1U);
  EXPECT_EQ(map.spares[0].endpoint, "127.0.0.1");
}

TEST(ClusterReplies, BothCommandsGiveTheSameMapOnEveryServer) {
  for (const char* server : test::kRecordedServers) {
    SCOPED_TRACE(server);
    const auto by_shards = parse_cluster_shards(recorded(server, "cluster_shards"), false).value();
    const auto by_slots =
        parse_cluster_slots(recorded(server, "cluster_slots"), recorded(server, "cluster_nodes"))
            .value();
    expect_recorded_map(by_shards);
    expect_recorded_map(by_slots);
    EXPECT_EQ(by_shards.shards.at(1).primary.port, by_slots.shards.at(1).primary.port);
    EXPECT_EQ(by_shards.spares.at(0).port, by_slots.spares.at(0).port);

    const ClusterInfo info = parse_cluster_info(recorded(server, "cluster_info")).value();
    EXPECT_TRUE(info.is_ok && !info.has_failing_slots);
    EXPECT_EQ(info.assigned_slots, kClusterSlotCount);
    EXPECT_GT(info.epoch, 0U);
  }
}

TEST(ClusterReplies, OnlyAServerWithoutClusterSupportFailsTheInfo) {
  EXPECT_FALSE(parse_cluster_info(Reply("-ERR This instance has cluster support disabled")));
  EXPECT_TRUE(parse_cluster_info(Reply("-ERR unknown subcommand")));
}

TEST(ClusterReplies, RefusesBadRanges) {
  for (const Reply& entry : {shard({5, 4}, {node("a")}), shard({0, 16384}, {node("a")}),
                             shard({-1, 4}, {node("a")}), shard({0, 4, 9}, {node("a")})}) {
    EXPECT_TRUE(error_of(shards({entry})).starts_with("the slot range from"));
  }
}

TEST(ClusterReplies, RefusesContradictions) {
  EXPECT_EQ(error_of(shards({shard({0, 5}, {node("a")}), shard({5, 9}, {node("b")})})),
            "slot 5 is assigned twice");
  EXPECT_EQ(error_of(shards({shard({0, 5}, {node("a")}), shard({6, 9}, {node("a")})})),
            "node 'a' is listed twice");
  EXPECT_EQ(error_of(shards({shard({0, 5}, {node("a"), node("b")})})),
            "the shard of slot 0 has 2 primaries");
  EXPECT_EQ(error_of(shards({shard({0, 5}, {node("a", "replica")})})),
            "the shard of slot 0 has 0 primaries");
  const Reply moved = list({list({0, 1, list({"x", 1, "a"})}), list({2, 3, list({"y", 1, "a"})})});
  EXPECT_EQ(error_of(parse_cluster_slots(moved, {})), "node 'a' has two addresses");
}

TEST(ClusterReplies, AShardMayRepeatItsOwnRanges) {
  const ClusterMap map = shards({shard({0, 5, 8, 9, 0, 5, 8, 9, 6, 6}, {node("a")})}).value();
  EXPECT_EQ(map.shards[0].slots, (Ranges{{0, 6}, {8, 9}}));
}

TEST(ClusterReplies, AFailedPrimaryBecomesASpareWhenItIsReplaced) {
  const Reply failed = node("a", "master", "fail");
  EXPECT_EQ(shards({shard({0, 5}, {failed, node("b")})})->shards[0].primary.id, "b");
  EXPECT_TRUE(
      shards({shard({0, 5}, {failed, node("b", "replica")})})->shards[0].primary.has_failed);
  EXPECT_TRUE(shards({shard({0, 5}, {failed, node("b")})})->spares.at(0).has_failed);
  EXPECT_TRUE(shards({shard({}, {failed})})->spares.at(0).has_failed);
}

TEST(ClusterReplies, ThePortFollowsTheConnection) {
  const Reply both =
      list({shard({0, 5}, {list({"id", "a", "port", 1, "tls-port", 2, "role", "master"})})});
  EXPECT_EQ(parse_cluster_shards(both, false)->shards[0].primary.port, 1);
  EXPECT_EQ(parse_cluster_shards(both, true)->shards[0].primary.port, 2);
}

TEST(ClusterReplies, OldServersGiveNullHostsNoIdsAndFailuresInNodes) {
  const Reply slots = list({list({0, 5, list({Reply(), 1})}), list({6, 9, list({"::1", 2, "b"})})});
  const Reply nodes =
      "b ::1:2@3 master,fail - 0 0 1 connected 6-9\n"
      "c ::1:4@5 master - 0 0 1 connected [6-<-b]\n"
      "d ::1:6@7 handshake - 0 0 0 connected\n"
      "f ::1:8@9 slave,fail b 0 0 1 disconnected\n"
      "e :0@0 master,noaddr - 0 0 0 disconnected\n";
  const ClusterMap map = parse_cluster_slots(slots, nodes).value();
  EXPECT_EQ(map.shards[0].primary.endpoint, "");
  EXPECT_TRUE(map.shards[1].primary.has_failed);
  EXPECT_TRUE(map.shards[1].replicas.at(0).has_failed);
  ASSERT_EQ(map.spares.size(), 1U);
  EXPECT_EQ(map.spares[0].ip, "::1");
  EXPECT_EQ(map.spares[0].port, 4);
}

TEST(ClusterReplies, LimitsTheNumberOfNodes) {
  Reply reply = list({});
  for (std::size_t count = 0; count < kClusterNodesMax; ++count) {
    reply.items.push_back(shard({}, {node(std::to_string(count).c_str())}));
  }
  EXPECT_TRUE(parse_cluster_shards(reply, false));
  reply.items.push_back(shard({}, {node("more")}));
  EXPECT_EQ(error_of(parse_cluster_shards(reply, false)), "it lists more than 4096 nodes");
}

}  // namespace
}  // namespace kvferry::topology::cluster_replies_test
