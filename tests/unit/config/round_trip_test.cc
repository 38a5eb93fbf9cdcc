// Every key of every table survives being written and read again. The values come from the rows, so
// a new key is tested without an edit here, or fails until kSamples has a value for it.
#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "config/keys/flash_keys.h"
#include "config/keys/key_table.h"
#include "config/keys/observation_keys.h"
#include "config/loader.h"
#include "config/pools/redis_command_reader.h"
#include "config/routes/lua_reader.h"
#include "config/routes/route_reader.h"
#include "config/show.h"
#include "config/syntax/variables.h"

namespace kvferry::config::round_trip_test {
namespace {

using Entries = std::map<std::string, std::string>;

/// Values for keys whose type does not say what they accept.
constexpr std::pair<std::string_view, std::string_view> kSamples[] = {
    {"admin", "{listen: h:8}"},
    {"allow", "[keys]"},
    {"allow_nodes", "[10.0.0.0/8, \"[::1]:7\"]"},
    {"batching", "150us"},
    {"budget", "0.25"},
    {"ch3_weights", "[0.5]"},
    {"children", "{\"/a/b/ /c/d/\": other}"},
    {"client_output_limit", "normal 2mb 1mb 3"},
    {"commands", "{m.get: {}}"},
    {"deny", "[eval]"},
    {"emulate", "{server: valkey}"},
    {"errors", "[timeout]"},
    {"flash", "{path: f, size: 1gb}"},
    {"groups", "[{name: g, weight: 2, zone: z, servers: [i:1, \"j:1 name\"]}]"},
    {"gutter", "other"},
    {"hot_keys", "{sampling: 0.5}"},
    {"key_range", "[0.1, 0.5]"},
    {"keys", "[b, a]"},
    {"latency_monitors", "{m: {commands: [get], buckets_us: [1]}}"},
    {"local", "/c/d/"},
    {"local_zone", "west"},
    {"log", "{level: debug}"},
    {"lua", "{file: a.lua, listen: h:8}"},
    {"map", "{k: other}"},
    {"masters", "[n, {name: o, weight: 2}]"},
    {"max_fragmentation", "0.5"},
    {"max_lag", "2mb"},
    {"max_lag", "2s"},
    {"observability", "{otlp_traces_endpoint: \"https://[::1]/t\", traces_sampling: 0.00001}"},
    {"page_size", "8mb"},
    {"read", "{primary: 1, zones: {a: 0}}"},
    {"rewrite", R"({"fd00::/8": "h:1"})"},
    {"routes", "[{listen: h:8, default: store}]"},
    {"routing_prefix", "\"\""},
    {"sampling", "0.25"},
    {"sentinels", "[i:1, \"[::1]:2:3 name\"]"},
    {"server_credentials", "[{match: h, user: u, password: p, tls: {sni: n}}]"},
    {"servers", "[dns+i:1:2, dnssrv+j]"},
    {"slow_lane", "[sort]"},
    {"store", "{memory: 2mb}"},
    {"tls", "{cert: c, key: k}"},
    {"users", R"(["user default on nopass ~* &* +@all", user a on >secret])"},
    {"version", "7.2"},
    {"weights", "[1, 0.5]"},
    {"workers", "3"},
    {"zones", "{10.0.0.0/8: a}"}};

/// Two pools that any file of this test may name.
constexpr std::string_view kStores =
    "store: {protocol: store, listen: h:91}\nother: {protocol: store, listen: h:92}\n";

/// A valid file in which `entries` are the flow mapping between `head` and `tail`.
struct Site {
  std::string head;
  Entries entries;
  std::string tail{};

  Loaded load() const {
    std::string mapping;
    for (const auto& [key, value] : entries) {
      mapping += fmt::format("{}{}: {}", mapping.empty() ? "" : ", ", key, value);
    }
    return load_text("t.yml", fmt::format("{}{}{{{}}}{}\n", kStores, head, mapping, tail));
  }
};

std::vector<std::string> values_of_type(const KeyInfo& info) {
  switch (info.type) {
    case ValueType::Bool:
      return {"true", "false"};
    case ValueType::Int:
    case ValueType::Bytes:
      return {std::to_string(info.least), std::to_string(info.most), "2"};
    case ValueType::Millis:
    case ValueType::Duration:
      return {fmt::format("{}ms", info.least), fmt::format("{}ms", info.most)};
    case ValueType::Enum:
    case ValueType::EnumOrMapping:
      return {info.choices.begin(), info.choices.end()};
    case ValueType::Text:
    case ValueType::TwoBytes:
    case ValueType::Secret:
      return {"\"{#\""};
    case ValueType::Endpoint:
    case ValueType::Listen:
      return {"\"[::1]:7\"", "/run/a.sock 0660"};
    case ValueType::Servers:
      return {"[\"i:1:2 name\"]"};
    case ValueType::Route:
      return {"other"};
    case ValueType::Routes:
      return {"[other]", "{east: other, west: store}"};
    case ValueType::Mapping:
    case ValueType::List:
      break;
  }
  return {};
}

std::vector<std::string> values_of(const KeyInfo& info) {
  if (info.name == "redis_db") {
    return {"2"};  // It is written as db_base, whose range ends 1024 lower.
  }
  std::vector<std::string> values = values_of_type(info);
  values.emplace_back(info.default_text);
  for (const auto& [name, value] : kSamples) {
    if (name == info.name) {
      values.emplace_back(value);
    }
  }
  return values;
}

/// Checks each value of the key that `site` accepts. Returns whether one of them changed the model.
bool check_key(const KeyInfo& info, Site site) {
  const Loaded plain = site.load();
  EXPECT_TRUE(plain.model) << plain.text();
  bool has_effect = false;
  for (const std::string& value : values_of(info)) {
    site.entries[std::string(info.name)] = value;
    const Loaded first = site.load();
    if (!first.model) {
      continue;
    }
    has_effect = has_effect || first.model != plain.model;
    for (const YamlForm form : {YamlForm::Everything, YamlForm::Changes}) {
      const std::string written = to_yaml(*first.model, form, Secrets::Kept);
      const Loaded second = load_text("s.yml", written);
      EXPECT_TRUE(second.model == first.model) << info.name << ": " << value << "\n"
                                               << written << second.text();
    }
  }
  return has_effect;
}

/// Checks each key in the first of `sites` in which it has an effect.
template <typename Target>
void check_table(std::span<const Key<Target>> keys, const std::vector<Site>& sites) {
  for (const Key<Target>& key : keys) {
    const auto check = [&key](const Site& site) { return check_key(key.info, site); };
    const bool is_about_its_file = key.info.name == kExpandEnvKey;
    EXPECT_TRUE(std::any_of(sites.begin(), sites.end(), check) || is_about_its_file)
        << "no value of '" << key.info.name << "' changes the model; add one to kSamples";
  }
}

constexpr const char* kRedisPool = "a: {protocol: redis, listen: h:1, servers: [h:2], ";

TEST(RoundTrip, KeysOfAPool) {
  const Entries memcache = {{"listen", "h:1"}, {"servers", "[h:2:1]"}};
  const Entries ch3 = {{"listen", "h:1"}, {"servers", "[h:2:1]"}, {"distribution", "ch3"}};
  const Entries redis = {{"protocol", "redis"}, {"listen", "h:1"}, {"servers", "[h:2]"}};
  Entries dependent = redis;  // Has the keys that other keys require.
  dependent.insert({{"present_as", "cluster"},
                    {"cache", "true"},
                    {"on_down", "pool"},
                    {"gutter", "store"},
                    {"delete_log", "/d"}});
  const Entries cluster = {{"protocol", "redis_cluster"}, {"listen", "h:1"}, {"servers", "[h:2]"}};
  const Entries sentinel = {{"redis", "true"},
                            {"listen", "h:1"},
                            {"sentinels", "[h:2]"},
                            {"masters", "[m]"},
                            {"sentinel_auth", "s"}};
  const Entries groups = {
      {"protocol", "redis"}, {"listen", "h:1"}, {"groups", "[{name: g, servers: [h:2]}]"}};
  const Entries durable = {{"protocol", "store"}, {"listen", "h:1"}, {"durable", "/d"}};
  check_table(pool_keys(), {{"a: ", dependent},
                            {"a: ", redis},
                            {"a: ", memcache},
                            {"a: ", ch3},
                            {"a: ", cluster},
                            {"a: ", sentinel},
                            {"a: ", groups},
                            {"a: ", durable}});
}

TEST(RoundTrip, RestartWaitOfAPoolWithoutAListener) {
  const auto key = std::find_if(pool_keys().begin(), pool_keys().end(),
                                [](const auto& each) { return each.info.name == "restart_wait"; });
  ASSERT_NE(key, pool_keys().end());
  EXPECT_TRUE(check_key(
      key->info,
      {"a: ", {{"servers", "[h:2:1]"}}, "\nkvferry: {routes: [{listen: h:3, default: a}]}"}));
}

TEST(RoundTrip, KeysOfAListener) {
  check_table(listener_keys(), {{"a: {protocol: store, listen: ", {{"address", "h:1"}}, "}"},
                                {"kvferry: {lua: {file: f, listen: ", {{"address", "h:1"}}, "}}"}});
}

TEST(RoundTrip, KeysOfTls) {
  const Entries files = {{"cert", "c"}, {"key", "k"}, {"ca", "a"}};
  Entries verified = files;
  verified["verify"] = "required";
  check_table(listener_tls_keys(),
              {{"a: {protocol: store, listen: {address: h:1, tls: ", verified, "}}"}});
  check_table(server_tls_keys(), {{std::string(kRedisPool) + "tls: ", files, "}"}});
}

TEST(RoundTrip, KeysOfCommandsAndEmulation) {
  const std::string head = std::string(kRedisPool) + "commands: {m.x: ";
  check_table(command_keys(), {{head, {}, "}}"}, {head, {{"last", "-1"}}, "}}"}});
  check_table(emulation_keys(), {{std::string(kRedisPool) + "emulate: ", {}, "}"}});
}

TEST(RoundTrip, KeysOfTheProcess) {
  check_table(process_keys(), {{"kvferry: ", {}}});
  check_table(log_keys(), {{"kvferry: {log: ", {}, "}"}});
  check_table(admin_keys(), {{"kvferry: {admin: ", {{"listen", "h:1"}}, "}"}});
  check_table(store_keys(), {{"kvferry: {store: ", {}, "}"}});
  check_table(flash_keys(),
              {{"kvferry: {store: {flash: ", {{"path", "f"}, {"size", "1gb"}}, "}}"}});
  check_table(hot_key_keys(), {{"kvferry: {hot_keys: ", {}, "}"}});
  check_table(lua_keys(), {{"kvferry: {lua: ", {{"file", "f"}, {"listen", "h:1"}}, "}"}});
}

TEST(RoundTrip, KeysOfAnEntryOfRoutes) {
  const Entries entry = {{"listen", "h:1"}, {"protocol", "redis"}, {"default", "store"}};
  check_table(route_entry_keys(), {{"kvferry: {routes: [", entry, "]}"}});
}

TEST(RoundTrip, ArgumentsOfEachKindOfRoute) {
  const Entries required = {{"children", "{east: store, west: other}"},
                            {"local_zone", "east"},
                            {"limit", "5"},
                            {"local", "/a/b/"},
                            {"map", "{k: store}"},
                            {"start", "5"},
                            {"warm", "{null: {}}"},
                            {"l2", "{null: {}}"},
                            {"ttl", "5"}};
  for (const RouteKindInfo& kind : route_kinds()) {
    SCOPED_TRACE(kind.word);
    Entries arguments;
    for (const std::string_view key : kind.required) {
      const auto found = required.find(std::string(key));
      arguments.emplace(key, found == required.end() ? "store" : found->second);
    }
    if (kind.kind == route::RouteKind::NearCache) {
      arguments["ttl"] = "5s";
    } else if (has_key(kind.keys, "ttl")) {
      arguments["ttl"] = "5";  // The rules of some routes require it, with a hint.
    } else if (kind.kind == route::RouteKind::Regions) {
      arguments["children"] = "{/a/b/: store, /c/d/: other}";
    }
    const std::string head =
        fmt::format("kvferry: {{routes: [{{listen: h:1, protocol: {}, map: {{k: {{{}: ",
                    kind.clients == RouteClients::Redis ? "redis" : "memcache", kind.word);
    std::vector<Site> sites = {{head, arguments, "}}}]}"}};
    if (kind.kind == route::RouteKind::NearCache) {
      // Only Redis servers allow `mode: tracked`.
      sites.push_back({"kvferry: {routes: [{listen: h:1, protocol: redis, default: {nearcache: ",
                       {{"child", "r"}, {"ttl", "5s"}},
                       "}}]}\nr: {protocol: redis, servers: [h:2]}"});
    }
    check_table(kind.keys, sites);
  }
}

}  // namespace
}  // namespace kvferry::config::round_trip_test
