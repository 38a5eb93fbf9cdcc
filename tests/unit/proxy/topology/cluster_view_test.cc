#include "proxy/topology/cluster_view.h"

#include <string>

#include <gtest/gtest.h>

#include "tests/unit/proxy/topology/replies.h"

namespace kvferry::topology::cluster_view_test {
namespace {

using backend::PreferAddress;

ClusterNode node(const std::string& id, const std::string& endpoint, const std::string& ip = "",
                 const std::string& hostname = "") {
  return {.id = id, .endpoint = endpoint, .ip = ip, .hostname = hostname, .zone = "", .port = 7};
}

ClusterMap map_of(const ClusterNode& primary, std::uint16_t last_slot = 16383) {
  return {.shards = {{primary, {}, {{0, last_slot}}}}, .spares = {}, .slot_count = last_slot + 1U};
}

base::Result<ClusterView> view_of(const ClusterMap& map,
                                  const backend::TopologyOptions& options = {},
                                  const ClusterInfo& info = {}) {
  return make_cluster_view(
      map, info, "asked", NodeRules(options),
      options.prefer == PreferAddress::Auto ? PreferAddress::Ip : options.prefer);
}

std::string address(const ClusterNode& primary, PreferAddress prefer = PreferAddress::Ip) {
  backend::TopologyOptions options;
  options.prefer = prefer;
  const auto view = view_of(map_of(primary), options);
  return view ? view->layout.shards[0].primary.label : view.error().text();
}

TEST(ClusterView, ChoosesAmongTheAddressesOfANode) {
  EXPECT_EQ(address(node("a", "name", "10.0.0.1", "name")), "10.0.0.1:7");
  EXPECT_EQ(address(node("a", "10.0.0.1", "", "name"), PreferAddress::Hostname), "name:7");
  EXPECT_EQ(address(node("a", "10.0.0.1"), PreferAddress::Hostname), "10.0.0.1:7");
  EXPECT_EQ(address(node("a", "", "10.0.0.1")), "asked:7");
  EXPECT_EQ(address(node("a", "?", "fd00::1"), PreferAddress::Hostname), "[fd00::1]:7");
  EXPECT_EQ(address(node("a", "?")), "node 'a' has no address");
  EXPECT_EQ(address(node("a", "/tmp/x")), "'/tmp/x:7' is not a valid address");
}

TEST(ClusterView, FollowsTheClusterToHostNamesUnlessThePoolUsesAnAddress) {
  backend::PoolOptions options;
  const auto prefers = [&](const ClusterNode& primary) {
    return preferred_address(map_of(primary), options, NodeRules(options.topology));
  };
  const ClusterNode named = node("a", "name", "10.0.0.1", "name");
  options.servers.emplace_back().host = "192.0.2.1";
  EXPECT_EQ(prefers(named), PreferAddress::Hostname);
  EXPECT_EQ(prefers(node("a", "name", "10.0.0.1")), PreferAddress::Hostname);
  EXPECT_EQ(prefers(node("a", "10.0.0.1", "10.0.0.1", "name")), PreferAddress::Ip);
  EXPECT_EQ(prefers(node("a", "?", "10.0.0.1")), PreferAddress::Ip);
  options.topology.allow_nodes = {"10.0.0.0/8"};
  EXPECT_EQ(prefers(named), PreferAddress::Ip);
  options.topology.allow_nodes.clear();
  options.servers[0].host = "10.0.0.1";
  EXPECT_EQ(prefers(named), PreferAddress::Ip);
  options.topology.prefer = PreferAddress::Hostname;
  EXPECT_EQ(prefers(named), PreferAddress::Hostname);
}

TEST(ClusterView, RewritesThenAllowsAndKeepsTheAnnouncedAddress) {
  backend::TopologyOptions options;
  options.rewrite = {{"172.17.0.2", "10.0.0.2:9"}};
  options.zones = {{"172.17.0.0/16", "a"}};
  options.allow_nodes = {"10.0.0.0/8"};
  ClusterMap map = map_of(node("a", "172.17.0.2"));
  map.shards[0].replicas = {node("b", "172.17.0.3")};

  const ClusterView view = view_of(map, options).value();
  const Shard& shard = view.layout.shards[0];
  EXPECT_EQ(shard.primary.label, "10.0.0.2:9");
  EXPECT_EQ(shard.primary.point_label, "172.17.0.2:7");
  EXPECT_EQ(shard.primary.zone, "a");
  EXPECT_TRUE(shard.replicas.empty());
  EXPECT_EQ(view.left_out.at(0), "172.17.0.3:7 is not in allow_nodes");
  EXPECT_FALSE(view_of(map_of(node("b", "172.17.0.3")), options));
}

TEST(ClusterView, UsesEachAddressOnce) {
  ClusterMap map = map_of(node("a", "x"), 5);
  map.spares = {node("handshake", "x")};
  EXPECT_TRUE(view_of(map)->layout.spares.empty());
  map.shards.push_back({node("b", "x"), {}, {{6, 9}}});
  EXPECT_EQ(test::error_of(view_of(map)), "two primaries have the address x:7");
}

TEST(ClusterView, ListsAFailedSpareUnlessItsAddressIsInUse) {
  ClusterMap map = map_of(node("a", "x"));
  map.spares = {node("dead", "y"), node("replaced", "z"), node("new", "z")};
  map.spares[0].has_failed = map.spares[1].has_failed = true;
  const Layout layout = view_of(map)->layout;
  ASSERT_EQ(layout.failed_spares.size(), 1U);
  EXPECT_EQ(layout.failed_spares[0].label, "y:7");
  EXPECT_EQ(layout.spares.at(0).label, "z:7");
}

TEST(ClusterView, APrimaryThatHasLostItsAddressIsUnknown) {
  ClusterNode replaced = node("a", "");
  replaced.port = 0;
  EXPECT_EQ(view_of(map_of(replaced))->layout.shards[0].primary.host, "");
}

TEST(ClusterView, RefusesAnEmptyOrPartialMap) {
  EXPECT_EQ(test::error_of(view_of({})), "it knows of no assigned slot");
  EXPECT_EQ(test::error_of(view_of(map_of(node("a", "x"), 9), {}, {.assigned_slots = 16384})),
            "its map has 10 of the 16384 assigned slots");
}

TEST(ClusterView, DoubtsWhatOneNodeCannotProve) {
  const auto at = [](const ClusterMap& map, std::uint64_t epoch) {
    return view_of(map, {}, {.epoch = epoch, .assigned_slots = {}}).value();
  };
  const ClusterView current = at(map_of(node("a", "x")), 5);
  EXPECT_EQ(doubt_about(at(map_of(node("a", "y")), 5), current), Doubt::None);
  EXPECT_EQ(doubt_about(at(map_of(node("a", "x")), 4), current), Doubt::OlderEpoch);
  EXPECT_EQ(doubt_about(at(map_of(node("a", "x"), 9), 6), current), Doubt::FewerSlots);
  EXPECT_EQ(doubt_about(at(map_of(node("b", "y")), 6), current), Doubt::OtherCluster);
  // This cluster was created anew on the same server.
  EXPECT_EQ(doubt_about(at(map_of(node("b", "x")), 1), current), Doubt::None);
}

TEST(ClusterView, StateOutranksEpoch) {
  ClusterView healthy;
  ClusterView newer;
  newer.info.epoch = 1;
  EXPECT_TRUE(outranks(newer, healthy));
  newer.info.is_ok = false;
  EXPECT_TRUE(outranks(healthy, newer));
  EXPECT_FALSE(outranks(healthy, healthy));
}

}  // namespace
}  // namespace kvferry::topology::cluster_view_test
