#include "server/stats/redis_settings.h"

#include <map>

#include <gtest/gtest.h>

namespace kvferry::stats::redis_settings_test {
namespace {

class RedisSettingsTest : public testing::Test {
 protected:
  RedisSettingsTest()
      : log_(base::Log::open(base::LogOptions{.file = "/dev/null", .level = base::LogLevel::Info})
                 .value()) {}

  SettingsPlace place() {
    return {.console = console_,
            .clients = clients_,
            .clients_max = 1000,
            .store = store_,
            .log = *log_,
            .asker = asker_};
  }
  std::string value(const std::string& name) {
    const RedisSettings all = redis_settings(place());
    const std::map<std::string, std::string> by_name(all.begin(), all.end());
    return by_name.contains(name) ? by_name.at(name) : "none";
  }
  std::string change(const RedisSettings& changes) {
    return change_redis_settings(place(), changes);
  }

  front::Console console_;
  front::ClientLimit clients_{100};
  store::Store store_{store::StoreConfig{}};
  std::unique_ptr<base::Log> log_;
  front::RespOptions asker_;
};

TEST_F(RedisSettingsTest, ChangesWhatMayChange) {
  EXPECT_EQ(change({{"maxclients", "200"},
                    {"slowlog-log-slower-than", "-1"},
                    {"slowlog-max-len", "5"},
                    {"latency-monitor-threshold", "7"},
                    {"monitor-rate", "10"},
                    {"loglevel", "warning"},
                    {"maxmemory", "100mb"}}),
            "");
  EXPECT_EQ(value("maxclients"), "200");
  EXPECT_EQ(clients_.max(), 200U);
  EXPECT_EQ(value("slowlog-log-slower-than"), "-1");
  EXPECT_FALSE(console_.slow_log.is_on());
  EXPECT_EQ(value("slowlog-max-len"), "5");
  EXPECT_EQ(value("latency-monitor-threshold"), "7");
  EXPECT_EQ(console_.monitor_rate(), 10U);
  EXPECT_EQ(value("loglevel"), "warning");
  EXPECT_EQ(value("maxmemory"), std::to_string(std::size_t{100} << 20));
}

TEST_F(RedisSettingsTest, TakesAllOfAChangeOrNothing) {
  EXPECT_EQ(change({{"maxclients", "200"}, {"nosuch", "1"}}),
            "ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'");
  EXPECT_EQ(
      change({{"maxclients", "200"}, {"slowlog-max-len", "-1"}}),
      "ERR CONFIG SET failed (possibly related to argument 'slowlog-max-len') - argument must "
      "be between 0 and 100000 inclusive");
  EXPECT_EQ(clients_.max(), 100U);
}

TEST_F(RedisSettingsTest, SaysWhatIsWrongAsAServerDoes) {
  const auto error = [](const std::string& name, const std::string& why) {
    return "ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + why;
  };
  EXPECT_EQ(change({{"maxclients", "x"}}),
            error("maxclients", "argument couldn't be parsed into an integer"));
  EXPECT_EQ(change({{"maxclients", "0"}}),
            error("maxclients", "argument must be between 1 and 4294967295 inclusive"));
  EXPECT_EQ(change({{"maxclients", "1001"}}),
            error("maxclients", "the open files limit allows at most 1000 clients"));
  EXPECT_EQ(change({{"loglevel", "x"}}),
            error("loglevel",
                  "argument(s) must be one of the following: debug, verbose, notice, warning"));
  EXPECT_EQ(change({{"databases", "5"}}), error("databases", "can't set immutable config"));
  EXPECT_EQ(change({{"appendonly", "no"}, {"save", ""}}), "") << "they are so already";
}

TEST_F(RedisSettingsTest, LeavesTheSettingsOfServersToThem) {
  asker_.pool = "main";
  for (const char* const name : {"appendonly", "maxmemory", "maxmemory-policy", "save"}) {
    EXPECT_EQ(value(name), "none");
    EXPECT_NE(change({{name, ""}}).find("a setting of the servers"), std::string::npos);
  }
}

TEST_F(RedisSettingsTest, DoesNotSendARingsOperatorToAProxyCommand) {
  asker_.pool = "ring";
  asker_.is_ring = true;
  EXPECT_TRUE(
      change({{"save", ""}}).ends_with("change it in every node's managed_config or redis.conf"));
}

TEST_F(RedisSettingsTest, DescribesADurableStoreAsAServerThatEvictsNothing) {
  asker_.pool = "orders";
  asker_.is_durable = true;
  EXPECT_EQ(value("appendonly"), "yes");
  EXPECT_EQ(value("maxmemory"), "0");
  EXPECT_EQ(value("maxmemory-policy"), "noeviction");
  EXPECT_EQ(change({{"maxmemory-policy", "noeviction"}, {"maxmemory", "0"}}), "");
  const std::uint64_t cache_limit = store_.snapshot().limit_maxbytes;
  EXPECT_NE(change({{"maxmemory", "100mb"}}).find("durable_memory"), std::string::npos);
  EXPECT_EQ(store_.snapshot().limit_maxbytes, cache_limit);
}

}  // namespace
}  // namespace kvferry::stats::redis_settings_test
