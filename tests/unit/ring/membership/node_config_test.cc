#include "ring/membership/node_config.h"

#include <gtest/gtest.h>

namespace kvferry::ring::node_config_test {
namespace {

TEST(NodeConfig, NamesItselfFirstAndEachNodeOnce) {
  NodeConfig config;
  config.listen = {.host = "10.0.0.1", .port = 8102};
  config.peer_listen = {.host = "10.0.0.1", .port = 8101};
  config.tokens = {*parse_token("5")};
  const Seed self = parse_seed("10.0.0.1:8101:localrack:localdc:5").value();
  const Seed other = parse_seed("[fd00::2]:8101:rack2:localdc:7").value();
  config.seeds = {other, self};
  const std::vector<RingNode> nodes = nodes_of(config);
  ASSERT_EQ(nodes.size(), 2U);
  EXPECT_EQ(nodes[0].name, "10.0.0.1:8101");
  EXPECT_EQ(nodes[1].name, "[fd00::2]:8101");
  EXPECT_EQ(nodes[1].rack, "rack2");
}

TEST(NodeConfig, IsCalledByItsClientAddressWithoutPeers) {
  NodeConfig config;
  config.listen = {.path = "/run/ring.sock"};
  EXPECT_EQ(config.label(), "/run/ring.sock");
}

}  // namespace
}  // namespace kvferry::ring::node_config_test
