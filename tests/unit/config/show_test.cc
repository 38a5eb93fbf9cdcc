#include "config/show.h"

#include <string>

#include <gtest/gtest.h>

#include "config/document.h"
#include "config/keys/key_sections.h"
#include "config/keys/key_table.h"
#include "config/loader.h"
#include "config/ring/dynomite_reader.h"
#include "core/base/text_file.h"
#include "tests/support/tests_folder.h"

namespace kvferry::config::show_test {
namespace {

constexpr const char* kFiles[] = {
    "a:\n  listen: 127.0.0.1:1\n  servers:\n    - 10.0.0.1:11211:1\n",
    "a:\n  listen: \"[::1]:1\"\n  servers:\n    - ::1:11211:3 n1\n    - /tmp/x.sock:2\n"
    "  hash_tag: \"\\\"\\\\\"\n  timeout: 90s\n  auto_eject_hosts: true\n  reuseport: true\n",
    "a:\n  listen: /run/a\"\\b.sock 0660\n  servers:\n    - /run/c\"d.sock:1 e\"f\n",
    "a:\n  protocol: store\n  listen:\n    - {address: /run/a.sock 0660, admin: true}\n"
    "    - {address: 127.0.0.1:0, max_clients: 3, backlog: 9}\n  client_idle_timeout: 90s\n",
    "\"odd name: #1\":\n  protocol: redis\n  redis_auth: file:/etc/pw\n  redis_db: 3\n"
    "  listen: h:1\n  servers: [h:1, i:2, \"j:3 \\u00e9\"]\n  distribution: rendezvous\n"
    "  hash: xxh3\n  ketama_naming: libmemcached\n  on_down: rehash\n  on_partial: null\n"
    "  cache: true\n  max_queue_bytes: 1536kb\n  max_inflight: 1\n  backoff_min: 1ms\n  "
    "backoff_max: 1h\n"
    "  connect_timeout: 1500ms\n  stall_timeout: 1s\n  body_timeout: 2s\n  timeout: 0\n  "
    "preconnect: true\n  queue_timeout: 70ms\n  restart_wait: 0s\n  idle_check: 5m\n  retries: 0\n"
    "  retry_reads: false\n  retry_writes: idempotent\n  retry_budget: 50\n  error_detail: full\n"
    "  slow_client_timeout: 3s\n"
    "  present_as: cluster\n  cluster_announce: [a:1, \"[::1]:2\"]\n"
    "  latency_monitors: {reads: {commands: [GET, client|id], buckets_us: [1, 20]},\n"
    "    \"a b\": {commands: [all, -keys], buckets_us: [100]}}\n",
    "a:\n  protocol: store\n  listen: h:1\n  present_as: cluster\n",
    "kvferry:\n  workers: 3\n  io: uring\n  batching: 150us\n  memory_limit: 1025mb\n  "
    "item_size_max: 1kb\n"
    "  log: {file: \"/tmp/a b\", level: warning, format: json}\n"
    "  admin: {listen: /run/admin.sock 0600, token: env:T}\n  store: {memory: 1mb, snapshot: \"/a "
    "b\",\n"
    "    on_bad_snapshot: start_empty, snapshot_timeout: 1500ms}\n"
    "  drain_timeout: 0s\n  watch: true\n  reload_on_hup: false\n"
    "  slowlog_us: -1\n  monitor_rate: 10\n",
    "a:\n  protocol: redis\n  listen: h:1\n  servers: [h:1, i:2]\n  unknown_commands: refuse\n"
    "  commands: {M.GET: {readonly: true}, m.set: {first: 2, last: -2, step: 2, arity: -4},\n"
    "    \"m.x|y\": {count_at: 1}, m.size: {class: broadcast, merge: sum}, m.no: {class: "
    "refused},\n"
    "    m.del: {last: -1, class: multi-key-split, merge: sum}, m.wait: {class: blocked}}\n"
    "  emulate: {server: valkey, version: 7.2.4}\n  max_args: 20\n  max_bulk: 100kb\n"
    "  max_request_bytes: 1gb\n  split_batch: 7\n  split_msetnx: nonatomic\n  keyless_scripts: "
    "any\n"
    "  script_cache_bytes: 0\n  sync_functions: true\n  scan_strict: true\n  wait: lanes\n",
    "a:\n  protocol: redis\n  listen: {address: h:1, allow: [keys], deny: [\"@blocking\"]}\n"
    "  servers: [h:2]\n  allow: [flushall, config|set]\n  deny: [eval]\n"
    "  handshake_timeout: 3s\n  resp3: false\n  hello_reject: unknown\n"
    "kvferry:\n  users: [user default off, \"user b on >file:/x ~a:* &* +@all (+get)\"]\n",
    "a:\n  protocol: store\n  listen: h:1\nkvferry:\n  acl_file: \"a b.acl\"\n",
    "a:\n  protocol: redis\n  listen: h:1\n  servers: [h:2]\n  on_down: pool\n  gutter: \"b #\"\n"
    "  cache: true\n  gutter_ttl: 70s\n  breaker: true\n  connect_rate: 200\n  flush_delay_us: 50\n"
    "  delete_log: /a b\n  delete_log_size: 1mb\n  delete_log_overflow: flush\n"
    "  slow_lane: [eval, \"@slow\"]\n  info_keyspace: sum\n\"b #\":\n  protocol: redis\n"
    "  cache: true\n  listen: h:3\n  servers: [h:4]\n"
    "c:\n  protocol: redis\n  listen: h:5\n  servers: [h:6]\n  auth_mode: passthrough\n"
    "  max_user_lanes: 9\n",
    "a:\n  protocol: store\nb:\n  protocol: store\n  listen: h:9\n"
    "kvferry:\n  routes:\n"
    "    - listen: [h:1, {address: h:2, max_clients: 3}]\n      client_idle_timeout: 3s\n"
    "      map:\n        \"u: #\": {direct: {child: b}}\n"
    "        f: {failover: {children: {e: a, w: b}, local_zone: w, miss: true, wait: 2s,\n"
    "          failover_count: 1, shuffle: true, stats_name: \"x y\"}}\n"
    "        g: {failover: {children: {e: a, w: b}, stats: false}}\n"
    "        z: {zfailover: {children: {e: a, w: b}, local_zone: w, miss: false}}\n"
    "        q: {allfastest: {ttl: 0, children: [a, b], miss: true, wait: 1ms}}\n"
    "        s: {allsync: {ttl: 0, children: [a, {allasync: {ttl: 0, children: [a, b]}}]}}\n"
    "        p: {split: {child_a: a, child_b: {random: {children: [a, b]}}}}\n"
    "        t: {ttl: {child: a, ttl: 60}}\n"
    "        r: {ratelim: {child: a, limit: 5, fillrate: 2, tickrate: 50, global: true,\n"
    "          fail_until_limit: true}}\n"
    "        n: {nearcache: {child: {coalesce: {child: a, stats: false}}, ttl: 1500ms,\n"
    "          max_value: 3kb, memory: 5mb, stats_name: near}}\n        o: {null: {}}\n        e: "
    "{error: "
    "{text: \"not: here\"}}\n"
    "        c: {commands: {get: a, mg: b, all: {null: {}}}}\n"
    "    - {name: second, listen: h:3, default: a, reuseport: true}\n",
    "a:\n  protocol: store\nr:\n  protocol: redis\n  servers: [h:1]\n"
    "kvferry:\n  routes:\n"
    "    - listen: h:1\n      protocol: redis\n      redis_auth: file:/etc/pw\n"
    "      map:\n        \"u:\": {rename: {child: r, to: \"\"}}\n"
    "        \"v:\": {split: {child_a: r, child_b: a, percent: 7, writes_only: true}}\n"
    "      default: {commands: {\"@read\": a, \"client|list\": r, all: {readwrite: {read: a, "
    "write: r}}}}\n",
};

TEST(Show, WritesWhatReadsBackEqual) {
  for (const char* text : kFiles) {
    const Loaded first = load_text("t.yml", text);
    ASSERT_TRUE(first.model) << text << first.text();
    for (const YamlForm form : {YamlForm::Everything, YamlForm::Changes}) {
      const std::string shown = to_yaml(*first.model, form);
      if (shown.empty()) {
        continue;
      }
      const Loaded second = load_text("s.yml", shown);
      ASSERT_TRUE(second.model) << shown << second.text();
      EXPECT_EQ(*first.model, *second.model) << shown;
      EXPECT_EQ(to_yaml(*second.model, form), shown);
    }
  }
}

TEST(Show, LeavesOutNoKey) {
  const Loaded loaded = load_text(
      "t.yml",
      "a:\n  protocol: redis\n  redis_auth: x\n  redis_user: u\n  hash_tag: \"{}\"\n  listen: h:1\n"
      "  servers: [h:1]\n  tls: {verify: none}\n  present_as: cluster\n  cluster_announce: h:1\n"
      "  latency_monitors: {a: {commands: [get], buckets_us: [1]}}\n  commands: {m.get: {}}\n"
      "  emulate: {server: valkey}\n  queue_timeout: 1s\n  stall_timeout: 9s\n  on_down: pool\n"
      "  cache: true\n  gutter: b\n  slow_lane: [sort]\nb:\n  protocol: store\n"
      "m: {listen: h:9, servers: [h:1:1], distribution: ch3, hash_salt: s, ch3_weights: [1],\n"
      "    delete_log: /d}\n"
      "c: {protocol: redis_cluster, listen: h:2, servers: [h:1], rewrite: {a: b}, zones: {a: z},\n"
      "    allow_nodes: [a], read: zone, zone: z, max_lag: 1s}\n"
      "d: {protocol: redis_sentinel, listen: h:3, sentinels: [h:1], masters: [m],\n"
      "    sentinel_user: u, sentinel_auth: x, server_auth: y,\n"
      "    server_credentials: [{match: m, password: z}]}\n"
      "e: {protocol: redis, listen: h:4, groups: [{name: g, servers: [h:1]}]}\n"
      "f: {protocol: store, listen: h:5, durable: /data}\n");
  ASSERT_TRUE(loaded.model) << loaded.text();
  const std::string shown = to_yaml(*loaded.model, YamlForm::Everything);
  for (const Key<PoolDraft>& key : pool_keys()) {
    // Other keys say the same: protocol, db_base, the entries of listen, on_down.
    const bool has_twin = key.info.name == "redis" || key.info.name == "redis_db" ||
                          key.info.name == "backlog" || key.info.name == "client_connections" ||
                          key.info.name == "auto_eject_hosts";
    if (!has_twin) {
      EXPECT_NE(shown.find("\n  " + std::string(key.info.name) + ":"), std::string::npos)
          << key.info.name;
    }
  }
}

TEST(Show, HidesSecretsAndKeepsWhereTheyAre) {
  const Loaded loaded =
      load_text("t.yml",
                "kvferry: {admin: {listen: h:2, token: env:TOKEN}}\na:\n  redis: true\n"
                "  redis_auth: hunter2\n  listen: h:1\n  servers: [\"h:1:1\"]\n");
  ASSERT_TRUE(loaded.model) << loaded.text();
  const std::string shown = to_yaml(*loaded.model, YamlForm::Changes);
  EXPECT_EQ(shown.find("hunter2"), std::string::npos);
  EXPECT_NE(shown.find("redis_auth: \"***\""), std::string::npos);
  EXPECT_NE(shown.find("token: env:TOKEN"), std::string::npos);
}

TEST(Show, HidesPasswordsOfUsers) {
  EXPECT_EQ(shown_user({.text = "user a  on >hunter2 >env:X <hunter !abc #abc +get"}),
            "user a on >*** >env:X #abc +get");
}

TEST(Show, KeepsPasswordsOnRequest) {
  const Loaded first =
      load_text("t.yml",
                "kvferry:\n  admin: {listen: h:2, token: \"a #token\"}\n"
                "  users: [user default off, \"user a on >old >new <old >env:X +get\"]\n"
                "  routes: [{listen: h:3, protocol: redis, redis_auth: of-route, default: a}]\n"
                "a: {protocol: redis, redis_auth: hunter2, listen: h:1, servers: [h:1]}\n");
  ASSERT_TRUE(first.model) << first.text();
  const std::string converted = to_yaml(*first.model, YamlForm::Changes, Secrets::Kept);
  EXPECT_EQ(converted.find("***"), std::string::npos) << converted;
  EXPECT_EQ(load_text("s.yml", converted).model, first.model) << converted;
}

TEST(Document, FileEqualsTheTables) {
  const std::string path = test::tests_folder() + "/../docs/reference/configuration.md";
  const base::Result<std::string> text = base::read_text_file(path, std::size_t{1} << 20);
  ASSERT_TRUE(text) << text.error().text();
  EXPECT_EQ(*text, configuration_document())
      << "write the output of `kvferry config keys` to docs/reference/configuration.md";
}

TEST(Document, DescribesEveryKeyOfAPoolAndOfARingNode) {
  for (const auto& table : {infos_of(pool_keys()), infos_of(node_keys())}) {
    for (const KeyInfo* const key : table) {
      EXPECT_NE(find_key_section(*key), nullptr) << key->name;
    }
  }
  const std::string document = configuration_document();
  for (const KeySection& section : key_sections()) {
    for (const KeyInfo* const key : section.keys) {
      EXPECT_FALSE(key->doc.empty()) << key->name;
      const std::string name = "`" + std::string(key->name) + "`";
      EXPECT_NE(document.find(key->doc.starts_with("No effect") ? name : "| " + name + " |"),
                std::string::npos)
          << key->name;
    }
  }
}

}  // namespace
}  // namespace kvferry::config::show_test
