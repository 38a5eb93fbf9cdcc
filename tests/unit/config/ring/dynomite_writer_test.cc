#include "config/ring/dynomite_writer.h"

#include <set>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "config/server_loader.h"
#include "tests/support/temp_folder.h"

namespace kvferry::config::dynomite_writer_test {
namespace {

/// Has a value other than the default for each key that has an effect, except `store` and
/// `convergence`.
constexpr std::string_view kFullNode = R"(ring:
  listen: /run/ring.sock
  dyn_listen: 0.0.0.0:8101
  advertise: "[::1]:9101"
  gossip_compat: c
  peer_auth: strict
  stats_listen: 127.0.0.1:22223
  servers: ["[::1]:11211:1"]
  data_store: 1
  redis_requirepass: env:PASSWORD
  datacenter: east
  rack: "rack 1"
  tokens: '7'
  hash: murmur3_x64_64
  hash_tag: "{}"
  distribution: random_slicing
  distribution_shadow: ketama
  dyn_seeds: ["b:8101:rack2:east:0 name", "::2:8101:rack1:west:4294967295"]
  dyn_seed_provider: florida_provider
  dyn_seed_options: {interval: 2s, timeout: 3s, lease_ttl: 4s, endpoints: ["https://[::1]:1", h:2],
    path: /p, file: f, dns_name: d, name_servers: n, prefix: x, user: u, password_file: w,
    tls_ca: ca, tls_cert: cert, tls_key: key}
  dyn_port: 8103
  enable_gossip: true
  gos_interval: 1500
  env: network
  read_consistency: dc_quorum
  write_consistency: DC_SAFE_QUORUM
  bucket_types: [{name: hot, read_consistency: DC_ONE, n_val: 2},
    {name: cold, write_consistency: DC_EACH_SAFE_QUORUM, ordering_datacenter: local}]
  default_bucket_type: cold
  timeout: 401
  dyn_read_timeout: 402
  dyn_write_timeout: 403
  conn_msg_rate: 404
  backlog: 405
  client_connections: 406
  datastore_connections: 2
  local_peer_connections: 3
  remote_peer_connections: 4
  read_failover: off
  client_idle_timeout: 5m
  preconnect: false
  auto_eject_hosts: false
  server_retry_timeout: 407
  server_failure_limit: 408
  secure_server_option: rack
  pem_key_file: ring.pem
  peer_tls_cert: a.crt
  peer_tls_key: a.key
  peer_tls_ca: ca.crt
  peer_tls_profiles: {west: {cert: w.crt, key: w.key, ca: w-ca.crt}}
  mbuf_size: 1024
  ordering_datacenter: west
  ordering_lease: 7s
  order_remote_writes: false
  version_db: 3
  version_memory_limit: 5mb
  read_repairs_enabled: false
  enable_hinted_handoff: false
  hint_dir: /var/lib/hints
  hint_sync_interval: 250ms
  hint_store_max_bytes: 1000
  hint_ttl_seconds: 61
  repair_interval: 2s
  sweep_interval: 3m
  scrub_interval: 4h
  repair_rate: 1mb
  txn_max_bytes: 2mb
  log_format: ndjson
)";

class DynomiteWriterTest : public ::testing::Test {
 protected:
  LoadedServerFiles load(std::string_view text) const {
    folder_.write("node.yml", text);
    return load_server_files({folder_.file("node.yml")});
  }

  /// Returns what is written for the file `text`.
  std::string show(std::string_view text) const {
    const LoadedServerFiles files = load(text);
    if (!files.node || !files.loaded.model) {
      ADD_FAILURE() << text << files.loaded.text();
      return {};
    }
    return node_to_yaml(*files.node, *files.loaded.model);
  }

  void expect_round_trip(std::string_view text) const {
    const std::string shown = show(text);
    const LoadedServerFiles first = load(text);
    const LoadedServerFiles second = load(shown);
    if (!first.node || !second.node) {
      FAIL() << shown << second.loaded.text();
    }
    EXPECT_TRUE(first.node->node == second.node->node) << shown;
    EXPECT_EQ(first.node->store_password, second.node->store_password);
    EXPECT_EQ(first.node->logs_json, second.node->logs_json);
    EXPECT_TRUE(first.loaded.model == second.loaded.model) << shown;
  }

  test::TempFolder folder_;
};

TEST_F(DynomiteWriterTest, WritesWhatReadsBackEqual) {
  expect_round_trip(kFullNode);
  expect_round_trip("ring: {listen: h:1, rack: r, servers: [/run/redis.sock:1]}\n");
  expect_round_trip(
      "ring: {listen: h:1, store: own, tokens: '1,2'}\n"
      "own: {redis: true, servers: [h:2:1]}\nkvferry: {workers: 2}\n");
}

TEST_F(DynomiteWriterTest, WritesConvergenceSoThatItReadsBackEqual) {
  std::string text(kFullNode);
  const std::string_view compat = "gossip_compat: c";
  expect_round_trip(text.replace(text.find(compat), compat.size(), "convergence: on"));
  expect_round_trip(
      "ring: {listen: h:1, rack: r, servers: [h:2:1], convergence: on, sentinel_listen: h:3,\n"
      "       sentinel_name: main, client_advertise: nat, sentinel_advertise: 'nat:4',\n"
      "       primary_listen: h:5, primary_advertise: 'nat:6', allow: [keys]}\n");
  expect_round_trip(
      "ring: {listen: h:1, rack: r, servers: [h:2:1], convergence: on, cluster_listen: h:3,\n"
      "       cluster_advertise: 'nat:4', hash: cluster_slot, hash_tag: '{}'}\n");
}

TEST_F(DynomiteWriterTest, KeepsTheMeaningOfDefaultsThatDependOnOtherKeys) {
  for (const std::string keys :
       {"durable: /data", "durable: /data, convergence: off", "data_store: noxu, noxu_path: /data",
        "managed: /data, read_consistency: DC_ONE, write_consistency: DC_ONE",
        "durable: /data, ordering_datacenter: local", "servers: [h:2:1]"}) {
    const LoadedServerFiles first = load("ring: {listen: h:1, rack: r, " + keys + "}\n");
    if (!first.node || !first.loaded.model) {
      FAIL() << first.loaded.text();
    }
    for (const YamlForm form : {YamlForm::Changes, YamlForm::Everything}) {
      const std::string shown = node_to_yaml(*first.node, *first.loaded.model, form);
      ring::NodeConfig second = load(shown).node.value_or(RingNodeFile{}).node;
      second.convergence.is_turned_off = first.node->node.convergence.is_turned_off;
      EXPECT_TRUE(first.node->node == second) << shown;
    }
  }
}

TEST_F(DynomiteWriterTest, AddsNoKeyThatDrawsAWarning) {
  for (const std::string keys :
       {"convergence: off", "convergence: on", "convergence: on, data_store: 1",
        "convergence: on, enable_hinted_handoff: false"}) {
    const std::string shown =
        show("ring: {listen: h:1, rack: r, servers: [h:2:1], " + keys + "}\n");
    EXPECT_EQ(load(shown).loaded.text().find("warning"), std::string::npos) << shown;
    EXPECT_EQ(shown.find("repair_interval: 10s") == std::string::npos, keys.ends_with("off"));
  }
}

TEST_F(DynomiteWriterTest, LeavesOutOnlyKeysWithoutEffect) {
  // Those from `tls` on are written only where they are set, or in a durable node.
  const std::set<std::string_view> others = {"store",
                                             "convergence",
                                             "transport",
                                             "membership",
                                             "riak",
                                             "noxu_path",
                                             "observability",
                                             "tls",
                                             "sentinel_listen",
                                             "sentinel_name",
                                             "durable",
                                             "durable_fsync",
                                             "durable_memory",
                                             "managed",
                                             "managed_program",
                                             "managed_config",
                                             "client_advertise",
                                             "sentinel_advertise",
                                             "primary_listen",
                                             "primary_advertise",
                                             "cluster_listen",
                                             "cluster_advertise",
                                             "allow"};
  const std::string shown = show(kFullNode);
  for (const Key<NodeDraft>& key : node_keys()) {
    const bool is_expected =
        !key.info.doc.starts_with("No effect") && !others.contains(key.info.name);
    EXPECT_EQ(shown.substr(0, shown.find("\n\n")).find("\n  " + std::string(key.info.name) + ":") !=
                  std::string::npos,
              is_expected)
        << key.info.name;
  }
}

TEST_F(DynomiteWriterTest, HidesThePasswordOfTheStore) {
  const std::string shown =
      show("ring: {listen: h:1, rack: r, servers: [h:2:1], redis_requirepass: hunter2}\n");
  EXPECT_EQ(shown.find("hunter2"), std::string::npos);
  EXPECT_NE(shown.find("redis_requirepass: \"***\""), std::string::npos);
}

}  // namespace
}  // namespace kvferry::config::dynomite_writer_test
