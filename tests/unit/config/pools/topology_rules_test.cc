#include "config/pools/topology_rules.h"

#include <string>
#include <string_view>
#include <utility>

#include <gtest/gtest.h>

#include "config/loader.h"
#include "config/show.h"

namespace kvferry::config::topology_rules_test {
namespace {

using backend::TopologyKind;

const std::string kCluster = "protocol: redis_cluster, servers: [h:1]";
const std::string kSentinel = "protocol: redis_sentinel, sentinels: [h:1], masters: [m]";
const std::string kGroups = "protocol: redis, groups: [{name: g, servers: [h:1, h:2]}]";
const std::string kFixed = "protocol: redis, servers: [h:1]";

Loaded load_pool(const std::string& keys) {
  return load_text("t.yml", "a: {listen: h:9, " + keys + "}\n");
}

PoolConfig pool_of(const std::string& keys) {
  const Loaded loaded = load_pool(keys);
  EXPECT_TRUE(loaded.model) << keys << "\n" << loaded.text();
  return loaded.model ? loaded.model->pools.at(0) : PoolConfig();
}

TEST(TopologyRules, AClusterHasItsOwnHashOneDatabaseAndASlowerRefresh) {
  const PoolConfig pool = pool_of(kCluster);
  EXPECT_TRUE(pool.is_redis());
  EXPECT_EQ(pool.options.topology.kind, TopologyKind::Cluster);
  EXPECT_EQ(pool.options.placement.hash, placement::HashKind::Crc16Slot);
  EXPECT_EQ(pool.options.placement.hash_tag, "{}");
  EXPECT_EQ(pool.options.redis.databases, 1U);
  EXPECT_EQ(pool.options.topology.refresh_interval, base::Seconds(5));
  EXPECT_EQ(pool_of(kSentinel).options.topology.refresh_interval, base::Seconds(1));
}

TEST(TopologyRules, TheDocumentedDefaultsChangeNothing) {
  EXPECT_EQ(pool_of(kCluster + ", refresh_min: 100ms, prefer: auto, tryagain_timeout: 500ms, "
                               "clusterdown_wait: 0s, read: primary, read_your_writes: 0s"),
            pool_of(kCluster));
  EXPECT_EQ(pool_of(kGroups + ", role_source: config"), pool_of(kGroups));
}

TEST(TopologyRules, InTwemproxysFormTheServerNamesAreTheMasters) {
  const PoolConfig pool = pool_of("redis: true, sentinels: [h:1:1], servers: [h:2:1 m1, h:3:2 m2]");
  EXPECT_EQ(pool.options.topology.kind, TopologyKind::Sentinel);
  EXPECT_TRUE(pool.has_servers());
  EXPECT_TRUE(pool.options.servers.empty());
  ASSERT_EQ(pool.options.topology.masters.size(), 2U);
  EXPECT_EQ(pool.options.topology.masters[1].name, "m2");
  EXPECT_EQ(pool.options.topology.masters[1].weight, 2U);
}

TEST(TopologyRules, DnsEntriesNeedNoWeightAndWarnOfModula) {
  const Loaded loaded =
      load_pool("servers: [dns+a:11211, dnssrv+_b._tcp.c], timeout: 5, distribution: modula");
  ASSERT_TRUE(loaded.model) << loaded.text();
  const backend::PoolOptions& options = loaded.model->pools[0].options;
  EXPECT_EQ(options.topology.kind, TopologyKind::Dns);
  EXPECT_EQ(options.servers[0].discovery, placement::Discovery::Addresses);
  EXPECT_EQ(options.servers[1].host, "_b._tcp.c");
  EXPECT_EQ(loaded.problems.at(0).code, "W17");
}

TEST(TopologyRules, TheSentinelPasswordIsHidden) {
  const Loaded loaded = load_pool(kSentinel + ", sentinel_auth: hunter2");
  ASSERT_TRUE(loaded.model);
  const std::string shown = to_yaml(*loaded.model, YamlForm::Everything);
  EXPECT_NE(shown.find("sentinel_auth"), std::string::npos);
  EXPECT_EQ(shown.find("hunter2"), std::string::npos);
}

TEST(TopologyRules, EachMistakeHasItsOwnError) {
  const std::pair<std::string, std::string_view> cases[] = {
      {kCluster + ", hash: md5", "whose slot map places the keys"},
      {kCluster + ", distribution: ketama", "whose slot map places the keys"},
      {kCluster + ", hash_tag: '[]'", "always uses \"{}\""},
      {kCluster + ", on_down: rehash", "fails over by itself"},
      {kCluster + ", auto_eject_hosts: true", "fails over by itself"},
      {kCluster + ", masters: [m]", "needs 'protocol: redis_sentinel'"},
      {kCluster + ", read: zone", "'zone' is missing"},
      {kCluster + ", read: {policy: any, primary: 1}", "need 'policy: priority'"},
      {kCluster + ", read: {primary: 0, replica: 0}", "no server could serve a read"},
      {kCluster + ", read: {zones: {a: 101}}", "must be from 0 to 100"},
      {kCluster + ", max_lag: soon", "'max_lag' must be a size"},
      {kCluster + ", allow_nodes: [10.0.0.0/33]", "CIDR network"},
      {kCluster + ", rewrite: {a: 'b:0'}", "must be a host or host:port"},
      {kCluster + ", refresh_min: 6s", "must not be above 'refresh_interval'"},
      {kSentinel + ", on_return: flush", "would delete current data"},
      {kSentinel + ", servers: [h:2]", "together with 'masters'"},
      {kSentinel + ", sentinel_user: u", "'sentinel_auth' is missing"},
      {kSentinel + ", prefer: ip", "needs 'protocol: redis_cluster'"},
      {kGroups + ", servers: [h:3]", "together with 'groups'"},
      {kFixed + ", read: replica", "needs a pool with replicas"},
      {kFixed + ", max_lag: 1s", "needs a pool with replicas"},
      {"protocol: redis_sentinel, masters: [m]", "'sentinels' is missing"},
      {"protocol: redis_sentinel, sentinels: [h:1]", "'masters' is missing"},
      {"protocol: redis_sentinel, sentinels: [h:1], masters: [m, m]", "used twice"},
      {"protocol: redis_sentinel, sentinels: [h:1], masters: ['a b']", "must be one word"},
      {"redis: true, sentinels: [h:1], servers: [h:2:1]", "needs a name of its own"},
      {"protocol: redis, groups: [{name: g, servers: [h:1]}], read: any", "only one server"},
      {"protocol: redis, groups: [{name: g, servers: [h:1, h:1 other]}]", "listed twice"},
      {"protocol: redis, groups: [[h:1]]", "'name' and 'servers'"},
      {"protocol: memcache, servers: [h:1], sentinels: [h:2]", "needs 'protocol: redis'"},
      {"protocol: memcache, servers: [dns+a]", "dns+NAME:PORT"},
      {"protocol: memcache, servers: [dns+a:1 name]", "dns+NAME:PORT"},
      {"protocol: memcache, servers: [dnssrv+a:1]", "dns+NAME:PORT"},
  };
  for (const auto& [keys, message] : cases) {
    const Loaded loaded = load_pool(keys);
    EXPECT_FALSE(loaded.model) << keys;
    EXPECT_NE(loaded.text().find(message), std::string::npos) << keys << "\n" << loaded.text();
  }
}

}  // namespace
}  // namespace kvferry::config::topology_rules_test
