// Each case is a file with one plausible mistake, the words that must be reported, and the file
// that results from following the advice.
#include <initializer_list>
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/advice/idle_keys.h"
#include "config/server_loader.h"

namespace kvferry::config::advice_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

Loaded load_file(const std::string& text) {
  return load_server_text({"t.yml", text}).loaded;
}

std::string pool(const std::string& keys) {
  return "a: {listen: 127.0.0.1:7000, " + keys + "}\n";
}
std::string memcache(const std::string& servers) {
  return pool("protocol: memcache, servers: [" + servers + "]");
}
std::string redis(const std::string& keys) {
  return pool("protocol: redis, servers: [h:6379], " + keys);
}
std::string store(const std::string& process) {
  return pool("protocol: store") + "kvferry: {" + process + "}\n";
}
std::string node(const std::string& keys) {
  return "r: {listen: 127.0.0.1:8102, dyn_listen: h:8101, rack: a, tokens: '0', " + keys + "}\n";
}
std::string routed(const std::string& keys) {
  return "kvferry: {routes: [{listen: 127.0.0.1:7001, " + keys + "}]}\n";
}

struct Mistake {
  std::string file;
  std::string_view words;
  std::string corrected;
};

void expect_advice(bool loads, std::initializer_list<Mistake> mistakes) {
  for (const Mistake& mistake : mistakes) {
    const Loaded loaded = load_file(mistake.file);
    EXPECT_EQ(loaded.model.has_value(), loads) << mistake.file << loaded.text();
    EXPECT_THAT(loaded.text(), HasSubstr(std::string(mistake.words))) << mistake.file;
    EXPECT_EQ(load_file(mistake.corrected).text(), "") << mistake.corrected;
  }
}
void expect_warnings(std::initializer_list<Mistake> mistakes) {
  expect_advice(true, mistakes);
}
void expect_errors(std::initializer_list<Mistake> mistakes) {
  expect_advice(false, mistakes);
}

TEST(Advice, WarnsOfTwoServersInOneEntry) {
  const std::string block = "a:\n  protocol: memcache\n  listen: h:1\n  servers:\n  - h:11212:1\n";
  expect_warnings({
      {block + "    h:11213:1\n", "dash or a comma missing", block + "  - h:11213:1\n"},
      {memcache("h:11212 h:11213"), "comma missing", memcache("'h:11212 h:11213'")},
      {memcache("h:11212:1 h:11213:1"), "comma missing", memcache("new:11211:1 old:11211")},
      {memcache("'h:11212:1,h:11213:1'"), "one server in each entry", memcache("h:11212 shard:1")},
      {pool("protocol: redis, groups: [{name: g, servers: [h:6379 h:6380]}]"), "comma missing",
       pool("protocol: redis, groups: [{name: g, servers: [h:6379, h:6380]}]")},
      {pool("protocol: redis_sentinel, masters: [m], sentinels: [h:26379 i:26379]"),
       "comma missing",
       pool("protocol: redis_sentinel, masters: [m], sentinels: [h:26379, i:26379]")},
      {node("servers: [h:2:1], dyn_seeds: [i:8101:b:dc:0 j:8101:c:dc:0]"), "comma missing",
       node("servers: [h:2:1], dyn_seeds: [i:8101:b:dc:0, j:8101:c:dc:0]")},
  });
}

TEST(Advice, WarnsOfDoubtfulHostsAndPorts) {
  expect_warnings({
      {memcache("dsn+cache:11211"), "no prefix 'dsn+'", memcache("dns+cache:11211")},
      {memcache("10.0.0.256:11211"), "neither a host name", memcache("10.0.0.255:11211")},
      {memcache("'::1:11211'"), "in brackets", memcache("'[::1]:11211'")},
      {memcache("h:1:11211"), "host:port:weight", memcache("h:11211:1")},
      {pool("timeout: 1, servers: [h:6379:1]"), "write redis: true, or redis: false",
       pool("timeout: 1, redis: false, servers: [h:6379:1]")},
  });
  expect_errors(
      {{memcache("dnsrv+_mc._tcp.example"), "dnssrv+NAME", memcache("dnssrv+_mc._tcp.example")}});
}

TEST(Advice, WarnsOfAPoolThatReachesItself) {
  const std::string other = "b: {protocol: memcache, listen: 0.0.0.0:7002, servers: [%:7000]}\n";
  const auto other_on = [&](const char* host) {
    return std::string(other).replace(other.find('%'), 1, host);
  };
  expect_warnings({
      {memcache("localhost:7000"), "own 'listen' address", memcache("127.0.0.2:7000")},
      {memcache("127.0.0.1:7002") + other_on("127.0.0.1"), "where 'b' listens",
       memcache("127.0.0.1:7002") + other_on("h")},
      {memcache("127.0.0.1:7001") + routed("default: a"), "where 'routes' listens",
       memcache("127.0.0.1:7001") + routed("default: {null: {}}")},
      {node("servers: [127.0.0.1:8102:1]"), "own 'listen' address", node("servers: [h:6379:1]")},
      {node("store: p") + "p: {protocol: redis, servers: [127.0.0.1:8102]}\n", "where 'r' listens",
       node("store: p") + "p: {protocol: redis, servers: [127.0.0.1:6379]}\n"},
  });
}

TEST(Advice, RefusesAWordInPlaceOfAPath) {
  expect_errors({
      {store("store: {snapshot: false}"), "would create 'false'",
       store("store: {snapshot: ./false}")},
      {store("log: {file: stdout}"), "standard error", store("")},
      {store("takeover_socket: ~/k.sock"), "only a shell", store("takeover_socket: /run/k.sock")},
      {pool("protocol: store, durable: none"), "would create 'none'", store("")},
      {node("servers: [h:2:1], convergence: on, hint_dir: off"), "would create 'off'",
       node("servers: [h:2:1], convergence: on")},
  });
}

TEST(Advice, WarnsOfAWordInPlaceOfAPassword) {
  expect_warnings({
      {redis("redis_auth: false"), "remove the key", redis("")},
      {redis("redis_auth: /dev/null"), "write file: before it", redis("redis_auth: /no/such")},
  });
}

TEST(Advice, WarnsOfAPatternInPlaceOfAPrefix) {
  const std::string child = redis("");
  const auto entry = [&](const std::string& keys) {
    return child + routed("protocol: redis, " + keys);
  };
  expect_warnings({
      {entry("map: {'user:*': a}"), "not a pattern", entry("map: {'user:': a}")},
      {entry("map: {'*': a}"), "called default", entry("default: a")},
      {entry("map: {default: a}"), "indent it", entry("default: a")},
      {entry("default: {rename: {child: a, from: '^x', to: y}}"), "not a pattern",
       entry("default: {rename: {child: a, from: x, to: y}}")},
  });
}

TEST(Advice, WarnsOfKeysWithoutEffect) {
  const std::string groups =
      "protocol: redis, groups: [{name: g, servers: [h:1, i:1]}], read: zone, ";
  const std::string behind = routed("protocol: redis, default: b") + "b: {protocol: store";
  expect_warnings({
      {pool("protocol: store, timeout: 5s"), "has no servers",
       pool("protocol: store, timeout: 1s")},
      {behind + ", deny: [del]}\n", "without 'listen'", behind + "}\n"},
      {pool("protocol: memcache, servers: [h:1], redis_db: 2"), "memcached pool", memcache("h:1")},
      {redis("redis_user: app"), "without 'redis_auth'", redis("redis_user: app, redis_auth: x")},
      {redis("wait_max: 2s"), "'wait: lanes'", redis("wait_max: 2s, wait: lanes")},
      {redis("retries: 0, retry_writes: idempotent"), "'retries: 0'", redis("retries: 0")},
      {memcache("h:1") + "kvferry: {users: ['user default on nopass ~* &* +@all']}\n",
       "no listener serves Redis", redis("") + "kvferry: {users: [user default off]}\n"},
      {pool(groups + "zone: x, zones: {j: x}"), "matches no server",
       pool(groups + "zone: x, zones: {i: x}")},
      {pool(groups + "zone: y, zones: {i: x}"), "the zones are x",
       pool(groups + "zone: x, zones: {i: x}")},
      {node("servers: [h:2:1], dyn_seed_provider: file_provider, dyn_seed_options: {file: f, "
            "prefix: p}"),
       "'prefix' has no effect",
       node("servers: [h:2:1], dyn_seed_provider: file_provider, dyn_seed_options: {file: f}")},
  });
  EXPECT_THAT(
      load_text("t.yml",
                "a: {protocol: store, listen: {address: h:1, tls: {cert: c, key: k, ca: c}}}")
          .text(),
      HasSubstr("no certificate is checked"));
}

TEST(Advice, FindsSettingsOfACacheThatNothingUses) {
  const auto idle = [](const std::string& file) {
    return find_idle_store_keys(load_file(file).model.value_or(Model()));
  };
  const std::string memory = "kvferry: {store: {memory: 1g}}\n";
  EXPECT_THAT(idle(pool("protocol: store") + memory), IsEmpty());
  EXPECT_THAT(idle(memcache("h:1") + memory), ElementsAre(HasSubstr("'memory' has no effect")));
  EXPECT_THAT(idle(pool("protocol: store, durable: /d") + memory),
              ElementsAre(HasSubstr("'durable_memory'")));
  EXPECT_THAT(idle(store("store: {on_bad_snapshot: start_empty}")),
              ElementsAre(HasSubstr("without 'snapshot'")));
}

TEST(Advice, FindsAnItemSizeThatLimitsNothing) {
  const auto idle = [](const std::string& file) {
    return find_idle_store_keys(load_file(file).model.value_or(Model()));
  };
  const std::string of_stores = "kvferry: {store: {item_size_max: 4mb}}\n";
  const std::string of_pools = "kvferry: {item_size_max: 4mb}\n";
  const std::string durable = pool("protocol: store, durable: /d");
  EXPECT_THAT(idle(durable + of_stores), IsEmpty());
  EXPECT_THAT(idle(memcache("h:1") + of_pools), IsEmpty());
  EXPECT_THAT(idle(memcache("h:1") + of_stores), ElementsAre(HasSubstr("without a store")));
  EXPECT_THAT(idle(durable + of_pools), ElementsAre(HasSubstr("under 'store'")));
  EXPECT_THAT(idle(pool("protocol: redis, servers: [h:2]") + of_pools),
              ElementsAre(HasSubstr("'max_bulk'")));
}

TEST(Advice, SaysWhereAKeyBelongs) {
  const std::string cache = pool("protocol: store");
  const std::string sized = store("store: {memory: 1g}");
  expect_errors({
      {pool("protocol: store, memory: 1g"), "it belongs under 'kvferry: store:'\n", sized},
      {pool("protocol: store, maxmemory: 1g"), "'memory', which belongs under 'kvferry: store:'",
       sized},
      {pool("protocol: store, store: {memory: 1g}"), "exists under 'kvferry:'", sized},
      {store("memory: 1g"), "it belongs under 'kvferry: store:'", sized},
      {cache + "admin: {listen: h:2}\n", "'admin' is not a pool; it belongs",
       store("admin: {listen: h:2}")},
      {cache + "workers: 2\n", "it belongs under 'kvferry:'", store("workers: 2")},
      {cache + "global: {workers: 2}\n", "its keys belong under 'kvferry:'", store("workers: 2")},
      {"pools:\n  " + cache, "pools belong at the top level", cache},
      {"kvferry:\n  " + cache, "a pool belongs at the top level", cache},
      {"listen: h:1\n", "it belongs in a pool", cache},
      {"redis: {listen: h:1, server: [h:2:1]}\n", "did you mean 'servers'?", cache},
      {redis("datacenter: x"), "'datacenter' makes this a ring node", redis("")},
      {redis("colour: x"), "`kvferry config keys` lists", redis("")},
  });
}

TEST(Advice, NamesAWayToSetAPassword) {
  const std::string users = "kvferry: {users: [\"user default on >PASSWORD ~* &* +@all\"]}";
  const std::string guarded =
      "a: {protocol: store, redis_auth: x, listen: {address: \"127.0.0.1:7000\", protocol: redis}}";
  expect_errors({
      {redis("password: x"), "'redis_auth'", redis("redis_auth: x")},
      {redis("requirepass: x"), users, redis("") + users},
      {pool("protocol: store, password: x"), "'redis_auth'", guarded},
      {pool("protocol: store, redis_auth: x"),
       "listen: {address: \"127.0.0.1:7000\", protocol: redis}", guarded},
      {node("servers: [h:2:1], password: x"), users,
       "r: {listen: 127.0.0.1:8102, dyn_listen: 127.0.0.1:8101, servers: [h:2:1]}\n" + users},
      {node("servers: [h:2:1], redis_auth: x"), "'redis_requirepass'",
       node("servers: [h:2:1], redis_requirepass: x")},
      {store("admin: {listen: h:2, password: x}"), "'token'",
       store("admin: {listen: h:2, token: x}")},
      {pool("protocol: memcache, servers: [h:1], redis_auth: x"), "needs 'protocol: redis'",
       redis("redis_auth: x")},
  });
}

TEST(Advice, ReadsAddressesWithAScheme) {
  const auto model = [](const std::string& protocol, const std::string& server) {
    const Loaded loaded = load_file(pool(protocol + ", timeout: 1s, servers: ['" + server + "']"));
    EXPECT_EQ(loaded.text(), "") << server;
    return loaded.model;
  };
  EXPECT_EQ(model("protocol: redis", "redis://h:6380"), model("protocol: redis", "h:6380"));
  EXPECT_EQ(model("protocol: redis", "redis://[::1]/0 n"),
            model("protocol: redis", "[::1]:6379 n"));
  EXPECT_EQ(model("redis: true", "valkey://h:1/"), model("redis: true", "h:1:1"));
  EXPECT_EQ(model("protocol: memcache", "memcached://h"), model("protocol: memcache", "h:11211"));
  EXPECT_EQ(model("protocol: memcache", "unix:///s"), model("protocol: memcache", "/s"));
  const auto server = [](const std::string& url) {
    return pool("protocol: redis, servers: ['" + url + "']");
  };
  expect_errors({
      {memcache("redis://h"), "write protocol: redis", server("redis://h")},
      {server("rediss://h"), "add tls: {}",
       pool("protocol: redis, tls: {}, servers: [rediss://h]")},
      {server("redis://h/2"), "'redis_db'", redis("redis_db: 2")},
      {server("redis://:hunter2@h"), "redis_auth", redis("redis_auth: x")},
      {node("data_store: 1, servers: [redis://h]"), "write data_store: redis",
       node("servers: [redis://h]")},
      {"a: {protocol: memcache, listen: redis://h:1, servers: [h:2]}",
       "not this listener's protocol", "a: {protocol: store, listen: redis://h:1}"},
  });
  for (const char* const url : {"redis://:hunter2@h", "app:hunter2@h:6379:1"}) {
    EXPECT_EQ(load_file(server(url)).text().find("hunter2"), std::string::npos) << url;
  }
}

}  // namespace
}  // namespace kvferry::config::advice_test
