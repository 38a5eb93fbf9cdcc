#include "ring/gossip/node_config.h"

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

NodeConfig with_buckets(bool converges) {
  NodeConfig config;
  config.convergence.is_on = converges;
  config.bucket_types = {{.name = "one", .replicas_max = 1}, {.name = "plain"}};
  return config;
}

TEST(NodeConfig, TheKeysOfConvergenceAreNotReloadable) {
  const NodeConfig running = with_buckets(true);
  EXPECT_TRUE(is_reloadable(running, running));
  EXPECT_FALSE(is_reloadable(running, with_buckets(false)));
  EXPECT_FALSE(is_reloadable(with_buckets(false), running));
  NodeConfig wanted = running;
  wanted.convergence.repair_interval *= 2;
  EXPECT_TRUE(changes_convergence(running, wanted));
  EXPECT_FALSE(is_reloadable(running, wanted));
}

TEST(NodeConfig, AReloadAddsPeerTlsOnlyAtItsFirstStage) {
  const auto at = [](PeerTlsStage stage) {
    return NodeConfig{.peer_tls = {.cert = "c", .key = "k", .ca = "a"}, .peer_tls_stage = stage};
  };
  EXPECT_TRUE(is_reloadable({}, at(PeerTlsStage::Accept)));
  EXPECT_TRUE(is_reloadable(at(PeerTlsStage::Accept), at(PeerTlsStage::Connect)));
  EXPECT_TRUE(is_reloadable(at(PeerTlsStage::Connect), at(PeerTlsStage::Require)));
  EXPECT_FALSE(is_reloadable({}, at(PeerTlsStage::Connect)));
  EXPECT_FALSE(is_reloadable({}, at(PeerTlsStage::Require)));
  EXPECT_FALSE(is_reloadable(at(PeerTlsStage::Require), {}));
}

TEST(NodeConfig, KeysWithoutEffectDoNotPreventAReload) {
  NodeConfig wanted = with_buckets(false);
  wanted.convergence.hint_dir = "hints";
  EXPECT_TRUE(is_reloadable(with_buckets(false), wanted));
}

TEST(NodeConfig, ConvergenceFixesTheRulesThatBucketTypesGiveToKeys) {
  for (const bool converges : {false, true}) {
    const NodeConfig running = with_buckets(converges);
    std::vector<NodeConfig> changed(5, running);
    changed[0].bucket_types[0].replicas_max = 2;
    changed[1].bucket_types[1].ordering_datacenter = "local";
    changed[2].default_bucket_type = "one";
    changed[3].bucket_types[0].name = "other";
    changed[4].bucket_types.clear();
    for (const NodeConfig& wanted : changed) {
      EXPECT_EQ(is_reloadable(running, wanted), !converges) << &wanted - changed.data();
    }
  }
}

TEST(NodeConfig, TheLevelsOfBucketTypesStayReloadableWithConvergence) {
  NodeConfig wanted = with_buckets(true);
  wanted.bucket_types[0].levels.read = Consistency::DcQuorum;
  wanted.bucket_types.push_back({.name = "new", .levels = {.write = Consistency::DcQuorum}});
  wanted.default_bucket_type = "new";
  EXPECT_TRUE(is_reloadable(with_buckets(true), wanted));
}

}  // namespace
}  // namespace kvferry::ring::node_config_test
