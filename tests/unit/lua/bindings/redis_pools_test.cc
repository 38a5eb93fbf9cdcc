#include "lua/bindings/redis_pools.h"

#include <string>

#include <gtest/gtest.h>

#include "lua/config_state.h"
#include "tests/support/temp_folder.h"

namespace kvferry::lua::redis_pools_test {
namespace {

using base::Millis;

class RedisPoolsTest : public testing::Test, private ConfigHost {
 protected:
  /// Runs mcp.pool. Returns its error, or an empty text after it has set `pool_`.
  std::string make(const std::string& options, const std::string& backends = "at(1)") {
    folder_.write("main.lua", R"(
        function at(port, weight)
          return mcp.backend({ label = "b" .. port, host = "127.0.0.1", port = port,
                               protocol = "redis", password = "own", weight = weight })
        end
        function mcp_config_pools() return mcp.pool({ )" +
                                  backends + " }, { " + options + " }) end");
    ConfigState state(
        {.files = {folder_.file("main.lua")}, .start_argument = {}, .host = this, .limits = {}});
    const base::Result<LoadedScripts> loaded = state.load(base::SteadyTime());
    if (!loaded) {
      return loaded.error().text();
    }
    pool_ = redis_pools_in(loaded->value).at(0)->options;
    return {};
  }

  bool wants_messages() const override { return false; }
  void on_message(std::string_view /*text*/) override {}
  void on_cron_error(std::string_view /*text*/) override {}
  bool compose_stats(std::string_view /*words*/, std::string& /*out*/) override { return false; }

  test::TempFolder folder_;
  backend::PoolOptions pool_;
};

TEST_F(RedisPoolsTest, AFixedPoolTakesItsKeysAndIgnoresAllOthers) {
  ASSERT_EQ(make("protocol = 'redis', cache = true, databases = 2^16, same_slot = 'strict', "
                 "on_down = 'rehash', "
                 "read = 'nonsense', prefer = 1, retries = 99, password = 'other'"),
            "");
  EXPECT_EQ(pool_.redis.databases, 65536U);
  EXPECT_EQ(pool_.redis.same_slot, backend::SameSlot::Strict);
  EXPECT_EQ(pool_.on_down, backend::OnDown::Rehash);
  EXPECT_EQ(pool_.retries, 1U);
  EXPECT_EQ(pool_.redis.password.text(), "own");
}

TEST_F(RedisPoolsTest, TimesAreInSeconds) {
  ASSERT_EQ(make("protocol = 'redis_cluster', tryagain_timeout = 0.25, clusterdown_wait = 3600, "
                 "max_lag = 1000, max_lag_seconds = 1.5"),
            "");
  EXPECT_EQ(pool_.topology.tryagain_timeout, Millis(250));
  EXPECT_EQ(pool_.topology.clusterdown_wait, Millis(3'600'000));
  EXPECT_EQ(pool_.topology.refresh_interval, Millis(5000));
  EXPECT_EQ(pool_.reads.max_lag_bytes, 1000U);
  EXPECT_EQ(pool_.reads.max_lag_time, Millis(1500));
  EXPECT_EQ(pool_.placement, (placement::PlacementOptions{.hash = placement::HashKind::Crc16Slot,
                                                          .hash_tag = "{}"}));
  EXPECT_EQ(pool_.redis.databases, 1U);
}

TEST_F(RedisPoolsTest, TheBackendsOfASentinelPoolAreItsSentinels) {
  ASSERT_EQ(make("protocol = 'redis_sentinel', masters = { 'a', 'b' }, password = 'env:X', "
                 "refresh_interval = 0.01"),
            "");
  EXPECT_TRUE(pool_.servers.empty());
  EXPECT_EQ(pool_.topology.sentinels.size(), 1U);
  EXPECT_EQ(pool_.topology.sentinel_password.text(), "own");
  EXPECT_EQ(pool_.redis.password.text(), "env:X");
  EXPECT_EQ(pool_.topology.masters.at(1).name, "b");
  EXPECT_EQ(pool_.topology.refresh_min, Millis(10));
}

TEST_F(RedisPoolsTest, AReadTableMayInheritFieldsAndHaveUnusedOnes) {
  ASSERT_EQ(make("protocol = 'redis_groups', role_source = 'probe', read = setmetatable("
                 "{ policy = 'any', zones = { a = 7 }, all = _G }, { __index = { primary = 9 } })",
                 "{ at(1, 2), at(2) }"),
            "");
  EXPECT_EQ(pool_.reads.policy, backend::ReadPolicy::Any);
  EXPECT_EQ(pool_.reads.priorities.primary, 9U);
  EXPECT_EQ(pool_.reads.priorities.zones.at("a"), 7U);
  EXPECT_EQ(pool_.topology.role_source, backend::RoleSource::Probe);
  EXPECT_EQ(pool_.topology.groups.at(0).weight, 2U);
}

TEST_F(RedisPoolsTest, AnErrorNamesItsOption) {
  for (const std::string option :
       {"databases = 65537", "on_down = 'next'", "on_down = 'rehash'", "refresh_interval = 0.009",
        "tryagain_timeout = 3601", "tryagain_timeout = 0/0", "clusterdown_wait = -1", "max_lag = 0",
        "password = false", "masters = { 'a' }", "rewrite = {}", "seed = 'a'", "zone = 'a b'"}) {
    const std::string error = make("protocol = 'redis_cluster', " + option);
    EXPECT_NE(error.find(option.substr(0, option.find(' '))), std::string::npos) << option << error;
  }
}

}  // namespace
}  // namespace kvferry::lua::redis_pools_test
