// Values of keys for Redis that are lists and mappings, and what is wrong with them.
#include "config/pools/redis_reader.h"

#include <string>

#include <gtest/gtest.h>

#include "config/loader.h"

namespace kvferry::config::redis_reader_test {
namespace {

Loaded load_with(std::string_view protocol, std::string_view lines) {
  const std::string servers = protocol == "store" ? "" : "  servers: [h:1]\n";
  return load_text("t.yml", "a:\n  protocol: " + std::string(protocol) + "\n  listen: h:1\n" +
                                servers + std::string(lines));
}

std::string error_of(std::string_view protocol, std::string_view lines) {
  const Loaded loaded = load_with(protocol, lines);
  EXPECT_FALSE(loaded.model) << lines;
  return loaded.problems.empty() ? ""
                                 : loaded.problems.at(0).code + " " + loaded.problems.at(0).message;
}

TEST(RedisReader, ReadsWhatIsAnnounced) {
  const Loaded one =
      load_with("store", "  present_as: cluster\n  cluster_announce: 10.0.0.1:6379\n");
  ASSERT_TRUE(one.model) << one.text();
  EXPECT_TRUE(one.model->pools[0].is_cluster);
  EXPECT_EQ(one.model->pools[0].cluster_announce, std::vector<std::string>{"10.0.0.1:6379"});
  const Loaded two =
      load_with("redis", "  present_as: cluster\n  cluster_announce: [a:1, \"[::1]:2\"]\n");
  ASSERT_TRUE(two.model) << two.text();
  EXPECT_EQ(two.model->pools[0].cluster_announce, (std::vector<std::string>{"a:1", "[::1]:2"}));
}

TEST(RedisReader, RefusesWhatCannotBeAnnounced) {
  const std::string head = "  present_as: cluster\n  cluster_announce: ";
  EXPECT_TRUE(error_of("redis", head + "/run/a.sock\n").starts_with("E-addr "));
  EXPECT_TRUE(error_of("redis", head + "nowhere\n").starts_with("E-addr "));
  EXPECT_TRUE(error_of("redis", head + "[]\n").starts_with("E-range "));
  EXPECT_TRUE(error_of("redis", head + "[{a: 1}]\n").starts_with("E-type "));
  EXPECT_EQ(error_of("redis", "  cluster_announce: a:1\n"),
            "E-missing 'cluster_announce' needs 'present_as: cluster', which is missing");
  EXPECT_TRUE(error_of("memcache", "  present_as: cluster\n").starts_with("E-range "));
}

TEST(RedisReader, ReadsLatencyMonitors) {
  const Loaded loaded = load_with(
      "redis", "  latency_monitors: {some: {commands: [all, -KEYS], buckets_us: [10, 200]}}\n");
  ASSERT_TRUE(loaded.model) << loaded.text();
  const std::vector<backend::LatencyMonitor> expected{
      {.name = "some", .commands = {"all", "-keys"}, .bounds_us = {10, 200}}};
  EXPECT_EQ(loaded.model->pools[0].options.redis.latency_monitors, expected);
}

TEST(RedisReader, RefusesLatencyMonitorsThatCountNothing) {
  const auto monitor = [](const std::string& text) {
    return error_of("redis", "  latency_monitors: {a: " + text + "}\n");
  };
  EXPECT_TRUE(monitor("x").starts_with("E-type "));
  EXPECT_TRUE(monitor("{commands: [get]}").starts_with("E-list "));
  EXPECT_TRUE(monitor("{commands: get, buckets_us: [1]}").starts_with("E-list "));
  EXPECT_TRUE(monitor("{commands: [gte], buckets_us: [1]}").starts_with("E-enum "));
  EXPECT_TRUE(monitor("{commands: [get], buckets_us: [5, 5]}").starts_with("E-range "));
  EXPECT_TRUE(monitor("{commands: [get], buckets_us: [0]}").starts_with("E-range "));
  EXPECT_TRUE(monitor("{commands: [get], buckets_us: [1], x: 1}").starts_with("E-unknown "));
  EXPECT_TRUE(error_of("store", "  latency_monitors: {a: {commands: [get], buckets_us: [1]}}\n")
                  .starts_with("E-missing "));
}

}  // namespace
}  // namespace kvferry::config::redis_reader_test
