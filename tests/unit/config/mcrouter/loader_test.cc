#include "config/mcrouter/loader.h"

#include <fmt/format.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/show.h"

namespace kvferry::mcrouter::loader_test {
namespace {

using testing::HasSubstr;

/// The route is on line 2, and the members of pool `a` are on line 3.
std::string file_with(std::string_view route,
                      std::string_view pool = R"("servers": ["h:1", "h:2"])") {
  return fmt::format("{{\n\"route\": {},\n\"pools\": {{\"a\": {{{}}}}}}}", route, pool);
}

std::string error_of(const std::string& json) {
  return config::errors_text(load_text({"t", json}).problems);
}

config::Model model_of(const std::string& json, const Settings& settings = {}) {
  const config::Loaded loaded = load_text({"t", json}, settings);
  config::Model model = loaded.model.value_or(config::Model());
  EXPECT_TRUE(config::load_text("y", config::to_yaml(model, config::YamlForm::Changes)).model ==
              model)
      << loaded.text();
  return model;
}

TEST(McrouterLoader, RefusesARouteByNameAndLine) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"({"type": "KeySplitRoute"})", "the route 'KeySplitRoute'"},
      {R"("PoolRuote|a")", "did you mean 'PoolRoute'?"},
      {R"("a")", "no named handle 'a'"},
      {R"("PoolRoute|b")", "no pool 'b'"},
      {R"("Pool|a")", "one route is needed here, found 2"},
      {R"("PoolRoute|%POOL%")", "macros"},
      {R"({"type": "transform"})", "the macro 'transform'"},
      {R"({"type": "PoolRoute", "pool": "a", "shard_splits": {}})", "'shard_splits' in PoolRoute"},
      {R"({"type": "PoolRoute", "pool": "a", "hash": "ConstShard"})", "function 'ConstShard'"},
      {R"({"type": "PoolRoute", "pool": "a", "hash": "WeightedCh3"})", "'weights' is missing"},
      {R"({"type": "FailoverRoute", "failover_policy": {"type": "X"}})", "failover policy 'X'"},
      {R"({"type": "AllSyncRoute", "name": "x", "children": "x"})", "'x' contains itself"},
      {R"({"type": "WarmUpRoute", "cold": "NullRoute"})", "'warm' is missing"},
  };
  for (const auto& [route, message] : cases) {
    EXPECT_THAT(error_of(file_with(route)),
                testing::AllOf(testing::StartsWith("t:2:"), HasSubstr(message)));
  }
}

TEST(McrouterLoader, RefusesAPoolByNameAndLine) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"("servers": ["h:1:caret"])", "the protocol 'caret'"},
      {R"("servers": ["h:1"], "protocol": "thrift")", "the protocol 'thrift'"},
      {R"("servers": ["h:1:ascii:ssl", "h:2"])", "with and without TLS"},
      {R"("servers": ["\u001b:1"])", "' :1' is not the address"},
      {R"("servers": ["h"])", "'h' is not the address"},
      {R"("servers": ["h:1"], "server_timeout": "5")", "must be an integer"},
      {R"("servers": ["h:1"], "weights": [2])", "from 0 to 1"},
      {R"("servers": ["h:1"], "inherit": "a")", "inherits from itself"},
  };
  for (const auto& [pool, message] : cases) {
    EXPECT_THAT(error_of(file_with(R"("PoolRoute|a")", pool)),
                testing::AllOf(testing::StartsWith("t:3:"), HasSubstr(message)));
  }
}

TEST(McrouterLoader, WarnsOfAMemberWithoutEffect) {
  const config::Loaded loaded =
      load_text({"t", file_with(R"({"type": "PoolRoute", "pool": "a", "hsah": "Crc32"})")});
  EXPECT_TRUE(loaded.model.has_value());
  EXPECT_THAT(loaded.text(), HasSubstr("'hsah' has no effect in PoolRoute"));
}

TEST(McrouterLoader, SkipsAMalformedShadowWithAWarning) {
  for (const char* shadow :
       {"7", R"({"target": "nobody"})",
        R"({"target": "NullRoute", "index_range": [0, 1], "key_fraction_range": [0, 2]})"}) {
    const std::string json =
        file_with(fmt::format(R"({{"type": "PoolRoute", "pool": "a", "shadows": [{}]}})", shadow));
    EXPECT_THAT(load_text({"t", json}).text(), HasSubstr("warning: this shadow gets no requests"));
    EXPECT_TRUE(model_of(json) == model_of(file_with(R"("PoolRoute|a")")));
  }
}

TEST(McrouterLoader, MakesOnePoolForEachPlacement) {
  const config::Model model = model_of(file_with(R"({"type": "AllSyncRoute", "children": [
      "PoolRoute|a", "HashRoute|Pool|a", "Pool|a",
      {"type": "PoolRoute", "pool": "a", "hash": {"hash_func": "WeightedCh3", "salt": "s", "weights": [1]}}]})"));
  std::string names;
  for (const config::PoolConfig& pool : model.pools) {
    names += pool.name + " ";
  }
  ASSERT_EQ(names, "a a.0 a.1 a~2 ");
  EXPECT_EQ(model.pools.back().options.placement.salt, "s");
  EXPECT_EQ(model.pools.back().options.placement.ch3_weights, (std::vector{1.0, 0.5}));
}

TEST(McrouterLoader, ChoosesTimeoutsByDistance) {
  const std::string json =
      file_with(R"("PoolRoute|a")",
                R"("servers": ["h:1"], "region": "r", "cluster": "c", "server_timeout": 7)");
  const auto timeout_from = [&json](const char* prefix) {
    return model_of(json, {.route_prefix = prefix,
                           .cross_cluster_timeout_ms = 8,
                           .cross_region_timeout_ms = 9})
        .pools.at(0)
        .options.timeout;
  };
  EXPECT_EQ(timeout_from("/r/c/"), base::Millis(7));
  EXPECT_EQ(timeout_from("/r/d/"), base::Millis(8));
  EXPECT_EQ(timeout_from("/s/c/"), base::Millis(9));
}

/// Each handle is `pattern`, in which {0} is the number of the one before.
std::string chain_of(int count, std::string_view pattern) {
  std::string handles = R"("h0": "NullRoute")";
  for (int i = 1; i <= count; ++i) {
    handles += fmt::format(R"(, "h{}": {})", i, fmt::format(fmt::runtime(pattern), i - 1));
  }
  return fmt::format(R"({{"named_handles": {{{}}}, "route": "AllSyncRoute|h{}"}})", handles, count);
}

TEST(McrouterLoader, BoundsTheExpansionOfHandles) {
  constexpr std::string_view kTwice = R"({{"type": "AllSyncRoute", "children": ["h{0}", "h{0}"]}})";
  EXPECT_EQ(error_of(chain_of(8, kTwice)), "");
  EXPECT_THAT(error_of(chain_of(18, kTwice)), HasSubstr("expand to more than 200000"));
  EXPECT_THAT(error_of(chain_of(25, R"(["h{0}", "h{0}", "h{0}"])")),
              HasSubstr("expand to more than"));
  EXPECT_THAT(error_of(chain_of(10'000, R"("h{0}")")), HasSubstr("nested deeper than 64"));
}

}  // namespace
}  // namespace kvferry::mcrouter::loader_test
