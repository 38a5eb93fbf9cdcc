#include "config/ring/convergence_rules.h"

#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/server_loader.h"
#include "tests/support/temp_folder.h"

namespace kvferry::config::convergence_rules_test {
namespace {

using ::testing::HasSubstr;

// Each of these nodes has five lines, so the first added key is in line 6.
constexpr std::string_view kOverServer =
    "ring:\n  listen: h:1\n  dyn_listen: h:2\n  tokens: '0'\n  servers: [h:3:1]\n";
constexpr std::string_view kOverPool =
    "ring:\n  listen: h:1\n  dyn_listen: h:2\n  tokens: '0'\n  store: own\n";
constexpr std::string_view kTwoDatacenters = "  dyn_seeds: ['w:2:rack:west:0']\n";
constexpr const char* kOff = "  convergence: off\n";

class ConvergenceRulesTest : public ::testing::Test {
 protected:
  LoadedServer load(std::string_view node, std::string_view rest) const {
    folder_.write("node.yml", std::string(node).append(rest));
    return load_server({folder_.file("node.yml")});
  }

  ring::NodeConfig node_of(std::string_view rest) const {
    const LoadedServer server = load(kOverServer, rest);
    EXPECT_TRUE(server.node) << server.loaded.text();
    return server.node.value_or(ring::NodeConfig{});
  }

  /// Returns code, key and line of each error and warning, and checks that it has a hint.
  std::string findings(std::string_view node, std::string_view rest) const {
    const LoadedServer server = load(node, rest);
    std::string out;
    for (const Problem& problem : server.loaded.problems) {
      if (problem.severity != Severity::Notice) {
        EXPECT_FALSE(problem.hint.empty()) << problem.message;
        out += (out.empty() ? "" : " ") + problem.code + ":" + problem.key + ":" +
               std::to_string(problem.where.line);
      }
    }
    EXPECT_EQ(server.node.has_value(), out.find("E-") == std::string::npos) << out;
    return out;
  }

  std::string findings_on(const std::string& rest, std::string_view node = kOverServer) const {
    return findings(node, "  convergence: on\n" + rest);
  }

  test::TempFolder folder_;
};

TEST_F(ConvergenceRulesTest, ReadsEveryKey) {
  const ring::NodeConfig node = node_of(R"(  convergence: on
  ordering_datacenter: localdc
  version_db: 3
  version_memory_limit: 5mb
  read_repairs_enabled: false
  enable_hinted_handoff: false
  hint_dir: /var/lib/hints
  hint_sync_interval: 250ms
  hint_store_max_bytes: 2kb
  hint_ttl_seconds: 61
  repair_interval: 2s
  sweep_interval: 3m
  scrub_interval: 4h
  repair_rate: 1mb
  txn_max_bytes: 256mb
  bucket_types: [{name: cart, ordering_datacenter: local}]
)");
  const ring::ConvergenceOptions expected{.is_on = true,
                                          .ordering_datacenter = "localdc",
                                          .version_db = 3,
                                          .version_memory_limit_bytes = 5 << 20,
                                          .repairs_reads = false,
                                          .has_hints = false,
                                          .hint_dir = "/var/lib/hints",
                                          .hint_sync_interval = base::Millis(250),
                                          .hint_bytes_max = 2048,
                                          .hint_ttl = base::Millis(61'000),
                                          .repair_interval = base::Millis(2000),
                                          .sweep_interval = base::Millis(180'000),
                                          .scrub_interval = base::Millis(14'400'000),
                                          .repair_bytes_per_second = 1 << 20,
                                          .transaction_bytes_max = 256 << 20};
  EXPECT_TRUE(node.convergence == expected);
  EXPECT_EQ(node.bucket_types.at(0).ordering_datacenter, "local");
}

TEST_F(ConvergenceRulesTest, TheDocumentedDefaultsAreThoseOfTheOptions) {
  for (const Key<NodeDraft>& key : convergence_keys()) {
    if (!key.info.default_text.empty()) {
      const std::string line =
          "  " + std::string(key.info.name) + ": " + std::string(key.info.default_text) + "\n";
      EXPECT_TRUE(node_of(key.info.name == "convergence" ? line : line + kOff).convergence ==
                  ring::ConvergenceOptions{.is_turned_off = true})
          << line;
    }
  }
}

TEST_F(ConvergenceRulesTest, KeysThatDynomiteLacksTurnConvergenceOn) {
  for (const std::string keys :
       {"durable: /data", "managed: /data", "store: own", "servers: [h:3:1], repair_interval: 1s",
        "servers: [h:3:1], sentinel_listen: h:4"}) {
    const LoadedServer server = load("ring: {listen: h:1, rack: a, " + keys + "}\n",
                                     keys == "store: own" ? "own: {protocol: store}\n" : "");
    const ring::NodeConfig node = server.node.value_or(ring::NodeConfig{});
    EXPECT_TRUE(node.convergence.is_on && node.convergence.orders_remote_writes) << keys;
    EXPECT_EQ(node.read_consistency, ring::Consistency::DcQuorum) << keys;
    EXPECT_EQ(node.write_consistency, ring::Consistency::DcQuorum) << keys;
  }
  EXPECT_EQ(findings(kOverPool, "own: {protocol: redis, servers: ['a:1'], db_base: 15}\n"),
            "E-range:version_db:5");
}

TEST_F(ConvergenceRulesTest, AFileOfDynomiteAndNamedSettingsKeepTheirMeaning) {
  for (const char* line : {"", "  read_repairs_enabled: true\n  hint_dir: /hints\n",
                           "  advertise: h\n", "  gossip_compat: c\n  repair_interval: 1s\n",
                           "  convergence: off\n  repair_interval: 1s\n"}) {
    const ring::NodeConfig node = node_of(line);
    EXPECT_FALSE(node.convergence.is_on) << line;
    EXPECT_EQ(node.write_consistency, ring::Consistency::DcOne) << line;
  }
  const ring::NodeConfig node =
      node_of("  convergence: on\n  read_consistency: DC_ONE\n  order_remote_writes: false\n");
  EXPECT_EQ(node.read_consistency, ring::Consistency::DcOne);
  EXPECT_EQ(node.write_consistency, ring::Consistency::DcQuorum);
  EXPECT_FALSE(node.convergence.orders_remote_writes);
}

TEST_F(ConvergenceRulesTest, EachKeyIsWarnedOfWhileConvergenceIsOff) {
  EXPECT_EQ(findings(kOverServer, "  convergence: off\n"), "");
  for (const Key<NodeDraft>& key : convergence_keys().subspan(1)) {
    const std::string name(key.info.name);
    const std::string_view value = key.info.default_text.empty() ? "a" : key.info.default_text;
    const std::string line = "  " + name + ": " + std::string(value) + "\n";
    EXPECT_EQ(findings(kOverServer, line + kOff), "W24:" + name + ":6");
    EXPECT_THAT(load(kOverServer, line + kOff).loaded.text(),
                HasSubstr("without 'convergence: on'"));
  }
  EXPECT_EQ(findings(kOverServer, "  bucket_types: [{name: a, ordering_datacenter: b}]\n"),
            "W24:ordering_datacenter:6");
}

TEST_F(ConvergenceRulesTest, TheHintKeysOfDynomiteKeepTheirWholeRange) {
  for (const char* line :
       {"  hint_ttl_seconds: 1\n", "  hint_ttl_seconds: 2147483647\n",
        "  hint_store_max_bytes: 1\n", "  hint_store_max_bytes: 1099511627776\n",
        "  hint_dir: ''\n", "  hint_dir: \"a\\0b\"\n", "  hint_drain_interval_ms: 86400000\n"}) {
    EXPECT_TRUE(load(kOverServer, line).node) << line;
  }
}

TEST_F(ConvergenceRulesTest, RefusesValuesOutsideTheirRange) {
  EXPECT_EQ(findings_on(""), "");
  for (const std::string key :
       {"hint_sync_interval", "repair_interval", "sweep_interval", "scrub_interval"}) {
    EXPECT_EQ(findings_on("  " + key + ": 0s\n"), "E-range:" + key + ":7");
  }
  EXPECT_EQ(findings_on("  ordering_lease: 2s\n"), "E-range:ordering_lease:7");
  EXPECT_EQ(findings_on("  ordering_lease: 3s\n"), "W24:ordering_lease:7");
  EXPECT_EQ(findings_on("  repair_rate: 0\n"), "E-range:repair_rate:7");
  EXPECT_EQ(findings_on("  repair_rate: 32mb/s\n"), "E-num:repair_rate:7");
  EXPECT_EQ(findings_on("  repair_value_max: 268435456\n"), "");
  EXPECT_EQ(findings_on("  txn_max_bytes: 513mb\n"), "E-range:txn_max_bytes:7");
}

TEST_F(ConvergenceRulesTest, RefusesPeersThatCannotTakePart) {
  EXPECT_EQ(findings_on("  gossip_compat: c\n"), "E-range:convergence:6");
  EXPECT_EQ(findings_on("  dyn_seeds: ['b:2:r2:localdc:0']\n",
                        "ring:\n  listen: h:1\n  tokens: '0'\n  servers: [h:3:1]\n"),
            "E-missing:dyn_listen:1");
}

TEST_F(ConvergenceRulesTest, SeveralDatacentersNeedOneThatOrders) {
  const std::string seeds(kTwoDatacenters);
  EXPECT_EQ(findings(kOverServer, seeds), "");
  EXPECT_EQ(findings_on(seeds), "E-missing:ordering_datacenter:6");
  for (const char* line : {"  ordering_datacenter: west\n", "  ordering_datacenter: localdc\n",
                           "  ordering_datacenter: local\n"}) {
    EXPECT_EQ(findings_on(seeds + line), "") << line;
  }
  for (const char* line : {"  ordering_datacenter: West\n", "  ordering_datacenter: ''\n"}) {
    EXPECT_EQ(findings_on(seeds + line), "E-range:ordering_datacenter:8") << line;
  }
  EXPECT_EQ(findings_on("  bucket_types: [{name: a, ordering_datacenter: west}]\n"),
            "E-range:ordering_datacenter:7");
  EXPECT_EQ(findings_on(seeds + "  datacenter: local\n  ordering_datacenter: local\n"),
            "E-range:ordering_datacenter:9");
  EXPECT_EQ(
      findings_on(
          seeds +
          "  datacenter: local\n  ordering_datacenter: local\n  order_remote_writes: false\n"),
      "");
}

TEST_F(ConvergenceRulesTest, ASeedProviderMayNameTheOrderingDatacenter) {
  const std::string provider = "  dyn_seed_provider: dns_provider\n";
  for (const char* line : {"  ordering_datacenter: east\n",
                           "  bucket_types: [{name: a, ordering_datacenter: east}]\n"}) {
    EXPECT_EQ(findings_on(provider + line), "") << line;
  }
  EXPECT_EQ(findings_on(provider + "  ordering_datacenter: ''\n"), "E-range:ordering_datacenter:8");
}

TEST_F(ConvergenceRulesTest, RefusesAStoreThatMovesOrDropsKeys) {
  const auto pool = [](const std::string& keys) {
    return "own: {protocol: redis, cache: true, servers: ['a:1', 'b:1'], " + keys + "}\n";
  };
  EXPECT_EQ(findings_on(pool("on_down: keep"), kOverPool), "");
  for (const std::string& text :
       {pool("on_down: rehash"), pool("on_down: next"), pool("auto_eject_hosts: true"),
        pool("on_down: pool, gutter: spare") + "spare: {protocol: store}\n",
        pool("on_return: flush")}) {
    EXPECT_EQ(findings(kOverPool, kOff + text), "") << text;
    EXPECT_EQ(findings(kOverPool, text), "E-range:store:5") << text;
    EXPECT_EQ(findings_on(text, kOverPool), "E-range:store:5") << text;
  }
  EXPECT_EQ(findings_on(pool("auth_mode: passthrough"), kOverPool), "E-range:store:5");
}

TEST_F(ConvergenceRulesTest, VersionsNeedADatabaseOfTheirOwn) {
  EXPECT_EQ(findings_on("  version_db: 0\n"), "E-range:version_db:7");
  const std::string pool = "own: {protocol: redis, servers: ['a:1'], ";
  EXPECT_EQ(findings_on(pool + "db_base: 15}\n", kOverPool), "E-range:version_db:6");
  EXPECT_EQ(findings_on("  version_db: 0\n" + pool + "db_base: 15}\n", kOverPool), "");
  EXPECT_EQ(findings_on(pool + "listen: 'h:4'}\n", kOverPool), "W26:version_db:6");
  EXPECT_EQ(findings_on(pool + "listen: 'h:4', databases: 15}\n", kOverPool), "");
}

TEST_F(ConvergenceRulesTest, WarnsOfKeysThatDoNotApply) {
  for (const std::string key : {"conn_msg_rate", "local_peer_connections", "dyn_write_timeout",
                                "remote_peer_connections", "version_memory_limit"}) {
    EXPECT_EQ(findings_on("  " + key + ": 2\n"), "W24:" + key + ":7");
  }
  EXPECT_EQ(findings(kOverServer, "  conn_msg_rate: 2\n"), "");
  const std::string both = "  version_db: 0\n  version_memory_limit: 1mb\n";
  EXPECT_EQ(findings_on(both + "  data_store: memcache\n"), "W24:version_db:7");
  EXPECT_EQ(findings_on(both + "own: {protocol: store}\n", kOverPool), "W24:version_db:7");
  EXPECT_EQ(findings_on("  hint_sync_interval: 2s\n"), "W24:hint_sync_interval:7");
  EXPECT_EQ(findings_on("  hint_sync_interval: 2s\n  hint_dir: a\n"), "");
  EXPECT_EQ(findings_on("  hint_dir: a\n  enable_hinted_handoff: false\n"), "W24:hint_dir:7");
}

}  // namespace
}  // namespace kvferry::config::convergence_rules_test
