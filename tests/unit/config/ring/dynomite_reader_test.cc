#include "config/ring/dynomite_reader.h"

#include <algorithm>
#include <set>

#include <gtest/gtest.h>

namespace kvferry::config::dynomite_reader_test {
namespace {

using ring::Consistency;
using ring::NodeConfig;

constexpr std::string_view kSmall = R"(dyn_o_mite:
  listen: 127.0.0.1:8102
  dyn_listen: 127.0.0.1:8101
  tokens: '7'
  servers:
  - 127.0.0.1:6379:1
)";

LoadedNodes load(std::string text) {
  return load_node_text("n.yml", std::move(text));
}

/// The codes and lines of what is wrong: "E-token:4".
std::string problems(std::string text) {
  std::string out;
  for (const Problem& problem : load(std::move(text)).problems) {
    out += (out.empty() ? "" : " ") + problem.code + ":" + std::to_string(problem.where.line);
  }
  return out;
}

std::string with(std::string_view lines) {
  return std::string(kSmall).append(lines);
}

TEST(DynomiteReader, FillsInTheDefaultsOfDynomite) {
  const LoadedNodes loaded = load(std::string(kSmall));
  ASSERT_EQ(loaded.nodes.size(), 1U) << loaded.errors_text();
  EXPECT_TRUE(loaded.has_ring);
  EXPECT_TRUE(loaded.problems.empty());
  const NodeConfig& node = loaded.nodes[0].node;
  EXPECT_EQ(node.name, "dyn_o_mite");
  EXPECT_EQ(node.listen.to_string(), "127.0.0.1:8102");
  EXPECT_EQ(node.peer_listen.to_string(), "127.0.0.1:8101");
  EXPECT_EQ(node.admin_listen.to_string(), "127.0.0.1:22222");
  EXPECT_EQ(node.store.to_string(), "127.0.0.1:6379");
  EXPECT_EQ(node.datacenter, "localdc");
  EXPECT_EQ(node.rack, "localrack");
  EXPECT_EQ(node.tokens, std::vector<ring::Token>{*ring::parse_token("7")});
  EXPECT_EQ(node.ring.hash, ring::KeyHash::Murmur);
  EXPECT_EQ(node.read_consistency, Consistency::DcOne);
  EXPECT_EQ(node.timeout, base::Millis(5000));
  EXPECT_EQ(node.gossip_interval, base::Millis(30'000));
  EXPECT_FALSE(node.has_gossip);
  EXPECT_TRUE(node.preconnect);
}

TEST(DynomiteReader, ReadsEveryKey) {
  const LoadedNodes loaded = load(R"(any_name:
  listen: 10.0.0.1:8102
  dyn_listen: 10.0.0.1:8101
  stats_listen: 0.0.0.0:22222
  stats_interval: 1000
  hash: fnv1a_64
  hash_tag: "{}"
  distribution: vnode
  distribution_shadow: vnode
  timeout: 1500
  backlog: 100
  client_connections: 0
  data_store: 1
  preconnect: false
  auto_eject_hosts: false
  server_connections: 2
  server_retry_timeout: 2000
  server_failure_limit: 5
  servers:
  - /run/store.sock:0 store
  dyn_read_timeout: 100
  dyn_write_timeout: 200
  dyn_seed_provider: dns_provider
  dyn_seeds:
  - 10.0.0.2:8101:rack2:east:1383429731
  - '[fd00::3]:8101:rack1:west:1,2 third'
  dyn_port: 8101
  dyn_connections: 100
  rack: rack1
  datacenter: east
  tokens: 437425602,5
  gos_interval: 10000
  enable_gossip: true
  secure_server_option: datacenter
  pem_key_file: conf/a.pem
  recon_key_file: conf/b.pem
  recon_iv_file: conf/c.pem
  env: network
  conn_msg_rate: 1000
  read_consistency: dc_quorum
  write_consistency: DC_Safe_Quorum
  mbuf_size: 4096
  max_msgs: 300000
  datastore_connections: 2
  local_peer_connections: 3
  remote_peer_connections: 4
  read_repairs_enabled: true
  redis_requirepass: secret
  noxu_path: /tmp
  recon_interval_seconds: 60
  peer_tls_cert: a
  peer_tls_key: b
  peer_tls_ca: c
  peer_tls_profiles: {west: {cert: d, key: e}}
  enable_hinted_handoff: true
  hint_ttl_seconds: 60
  hint_store_max_bytes: 1000
  hint_drain_interval_ms: 50
  log_format: json
  observability: {service_name: ring}
  bucket_types:
  - {name: fast, read_consistency: DC_ONE, n_val: 1}
  default_bucket_type: fast
  riak: {}
)");
  ASSERT_EQ(loaded.nodes.size(), 1U) << loaded.errors_text();
  const NodeConfig& node = loaded.nodes[0].node;
  EXPECT_EQ(node.store.to_string(), "/run/store.sock");
  EXPECT_EQ(node.protocol, ring::StoreProtocol::Memcache);
  EXPECT_EQ(node.tokens.size(), 2U);
  ASSERT_EQ(node.seeds.size(), 2U);
  EXPECT_EQ(node.seeds[1].host, "fd00::3");
  EXPECT_EQ(node.seeds[1].tokens.size(), 2U);
  EXPECT_EQ(node.read_consistency, Consistency::DcQuorum);
  EXPECT_EQ(node.write_consistency, Consistency::DcSafeQuorum);
  EXPECT_EQ(node.peer_tls_profiles.size(), 1U);
  EXPECT_EQ(node.bucket_types.at(0).replicas_max, 1U);
  EXPECT_EQ(loaded.nodes[0].store_password.text, "secret");

  std::set<std::string_view> codes;
  for (const Problem& problem : loaded.problems) {
    EXPECT_NE(problem.severity, Severity::Error);
    codes.insert(problem.code);
  }
  EXPECT_TRUE(codes.contains("N04"));  // Keys without an effect are named.
}

TEST(DynomiteReader, SaysWhatIsWrongAndWhere) {
  EXPECT_EQ(problems(with("  rack: ''\n")), "E-empty:7");
  EXPECT_EQ(problems(with("  timeout: abc\n")), "E-num:7");
  EXPECT_EQ(problems(with("  timeout: 0\n")), "E-range:7");
  EXPECT_EQ(problems(with("  hash: murmur4\n")), "E-enum:7");
  EXPECT_EQ(problems(with("  hash_tag: '{'\n")), "E-tag:7");
  EXPECT_EQ(problems(with("  distribution: single\n")), "E-enum:7");
  EXPECT_EQ(problems(with("  distribution: random_slicing\n")), "E-range:7");
  EXPECT_EQ(problems(with("  data_store: dyniak\n")), "E-unsupported:7");
  EXPECT_EQ(problems(with("  mbuf_size: 1000\n")), "E-range:7");
  EXPECT_EQ(problems(with("  preconnect: yes\n")), "E-bool:7");
  EXPECT_EQ(problems(with("  read_consistency: dc_foo\n")), "E-enum:7");
  EXPECT_EQ(problems(with("  datastore_connections: 300\n")), "E-range:7");
  EXPECT_EQ(problems(with("  secure_server_option: foo\n")), "E-enum:7");
  EXPECT_EQ(problems(with("  stats_listen: 127.0.0.1:8101\n")), "E-dup:7");
  EXPECT_EQ(problems(with("  dyn_seeds:\n  - 10.0.0.2:8101:rack:dc\n")), "E-seed:8");
  EXPECT_EQ(problems(with("  dyn_seeds:\n  - 10.0.0.2:8101:localrack:localdc:7\n")), "E-dup:8");
  EXPECT_EQ(problems(with("  peer_tls_cert: a.pem\n")), "E-missing:1");
  EXPECT_EQ(problems(with("  default_bucket_type: a\n")), "E-range:7");
  EXPECT_EQ(problems(with("  bucket_types: [{name: a/b}]\n")), "E-range:7");
  EXPECT_EQ(problems(with("  riak: {pbc_listen: 1}\n")), "E-unsupported:7");
  EXPECT_EQ(problems(with("  tockens: '1'\n")), "E-unknown:7");
}

TEST(DynomiteReader, NamesEachKeyThatHasNoEffect) {
  for (const char* line : {"  stats_interval: 5\n", "  dyn_connections: 1\n",
                           "  recon_key_file: a\n", "  hint_drain_interval_ms: 1\n",
                           "  log_format: rfc5424\n", "  dyn_port: 1\n", "  env: aws\n"}) {
    EXPECT_EQ(problems(with(line)), "N04:7") << line;
  }
  EXPECT_EQ(problems(with("  transport: tcp\n  membership: gossip\n  data_store: memcached\n")),
            "");
  EXPECT_EQ(problems(with("  transport: quic\n")), "E-unsupported:7");
}

TEST(DynomiteReader, RefusesTokensThatDynomiteWouldReadAsSomethingElse) {
  for (const std::string_view tokens : {"4294967296", "-5", "abc", "1,,2", "1, 2", "00"}) {
    const LoadedNodes loaded = load("n:\n  listen: 127.0.0.1:1\n  tokens: '" + std::string(tokens) +
                                    "'\n  servers:\n  - 127.0.0.1:2:1\n");
    ASSERT_EQ(loaded.problems.size(), 1U) << tokens;
    EXPECT_EQ(loaded.problems[0].code, "E-token");
    EXPECT_EQ(loaded.problems[0].where.line, 3U);
  }
}

TEST(DynomiteReader, NeedsWhatOthersHaveToKnow) {
  EXPECT_EQ(problems("n:\n  rack: a\n"), "E-missing:1 E-missing:1");
  EXPECT_EQ(problems("n:\n  listen: 127.0.0.1:1\n  servers:\n  - 127.0.0.1:2:1\n"
                     "  enable_gossip: true\n"),
            "E-missing:1 E-missing:1");
  EXPECT_EQ(problems("n:\n  listen: 127.0.0.1:1\n  rack: a\n  servers:\n  - 127.0.0.1:2:1\n"
                     "  - 127.0.0.1:3:1\n"),
            "E-range:5");
  // Alone a node needs no token.
  EXPECT_EQ(problems("n:\n  listen: 127.0.0.1:1\n  rack: a\n  servers:\n  - 127.0.0.1:2:1\n"), "");
}

TEST(DynomiteReader, KnowsItsFilesFromOthers) {
  const LoadedNodes other = load("alpha:\n  listen: 127.0.0.1:1\n  servers:\n  - 127.0.0.1:2:1\n");
  EXPECT_FALSE(other.has_ring);
  EXPECT_TRUE(other.nodes.empty());
  const LoadedNodes two = load(with("other:\n  listen: 127.0.0.1:1\n  rack: a\n"));
  EXPECT_TRUE(two.has_ring);
  ASSERT_EQ(two.problems.size(), 1U);
  EXPECT_EQ(two.problems[0].code, "E-dup");
  EXPECT_EQ(problems(""), "E-root:0");
}

TEST(DynomiteReader, WarnsOfARingThatDynomiteWouldSeeOtherwise) {
  EXPECT_EQ(problems(with("  hash: murmur3\n")), "W22:7");
  EXPECT_EQ(problems(with("  hash: murmur3\n  gossip_compat: c\n")), "E-range:7");
  EXPECT_EQ(problems(with("  distribution: ketama\n")), "N03:7");
  EXPECT_EQ(problems(with("  read_consistency: DC_QUORUM\n  dyn_seeds:\n"
                          "  - 10.0.0.2:8101:localrack:localdc:8\n")),
            "W21:1");
}

/// One entry has to say what a key is; all texts come from it.
TEST(DynomiteReader, TableIsComplete) {
  std::set<std::string_view> names;
  for (const Key<NodeDraft>& key : node_keys()) {
    EXPECT_TRUE(names.insert(key.info.name).second) << key.info.name;
    EXPECT_FALSE(key.info.doc.empty()) << key.info.name;
    if (key.info.type == ValueType::Int || key.info.type == ValueType::Millis) {
      EXPECT_LT(key.info.least, key.info.most) << key.info.name;
    }
  }
  EXPECT_GT(names.size(), 55U);
}

}  // namespace
}  // namespace kvferry::config::dynomite_reader_test
