#include "proxy/observe/key_tracker.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

#include "proxy/observe/random.h"

namespace kvferry::observe::key_tracker_test {
namespace {

base::SteadyTime at(int seconds) {
  return base::SteadyTime(base::Seconds(seconds));
}

void count(PoolKeys& keys, const std::string& key, int times) {
  for (int i = 0; i < times; ++i) {
    keys.count(hash_key(key), key);
  }
}

void note(PoolKeys& keys, const std::string& key, std::uint64_t bytes, int seconds = 0) {
  keys.note_size({.hash = hash_key(key), .bytes = bytes, .command = "get", .seen_at = at(seconds)},
                 key);
}

TEST(KeySketch, NeverOverstatesAndMissesAtMostItsShareOfTheTotal) {
  KeySketch sketch;
  Random random(1);
  std::map<std::uint64_t, std::uint64_t> exact;
  for (int i = 0; i < 100'000; ++i) {
    const std::uint64_t key = random.next() % (random.next() % 4 == 0 ? 20 : 50'000);
    const std::uint64_t hash = hash_key(std::to_string(key));
    ++exact[hash];
    sketch.add(hash, {});
  }
  std::map<std::uint64_t, std::uint64_t> found;
  for (const KeySketch::Count& entry : sketch.counts()) {
    found[entry.hash] = entry.samples;
  }
  for (const auto& [hash, samples] : exact) {
    ASSERT_LE(found[hash], samples);
    ASSERT_LE(samples - found[hash], sketch.total() / kSketchKeysMax);
  }
}

TEST(KeyTracker, MergesWorkersAndKeepsPoolsApart) {
  KeyTracker tracker;
  tracker.configure({.sampling = 0.1, .exposes_keys = true}, at(0));
  count(*tracker.open(0, "a"), "x", 30);
  count(*tracker.open(1, "a"), "x", 30);
  count(*tracker.open(1, "a"), "y", 20);
  count(*tracker.open(0, "b"), "x", 40);
  const std::vector<HotKey> keys = tracker.hot_keys({}, 2, at(2));
  ASSERT_EQ(keys.size(), 2U);
  EXPECT_EQ(keys[0].name, "x");
  EXPECT_DOUBLE_EQ(keys[0].requests_per_second, (1 + (59 * 10)) / 2.0);
  EXPECT_DOUBLE_EQ(keys[0].share, 0.75);
  EXPECT_EQ(keys[1].pool, "b");
  EXPECT_EQ(tracker.hot_keys("b", 9, at(2)).size(), 1U);
}

TEST(KeyTracker, ASingleSampleStandsForOneRequest) {
  KeyTracker tracker;
  tracker.configure({.sampling = 0.01}, at(0));
  count(*tracker.open(0, "a"), "x", 1);
  EXPECT_NEAR(tracker.hot_keys({}, 1, at(5)).at(0).requests_per_second, 0.2, 1e-9);
}

TEST(KeyTracker, ASteadyRateSurvivesHalvingAndAnIdleKeyFades) {
  KeyTracker tracker;
  tracker.configure({.sampling = 1}, at(0));
  const auto keys = tracker.open(0, "a");
  count(*keys, "burst", 30);
  for (int second = 1; second <= 65; ++second) {
    count(*keys, "steady", 100);
    tracker.maintain(at(second));
  }
  const std::vector<HotKey> hot = tracker.hot_keys({}, 9, at(65));
  ASSERT_EQ(hot.size(), 1U);
  EXPECT_NEAR(hot[0].requests_per_second, 100, 1);
  EXPECT_EQ(hot[0].hash, hash_key("steady"));
  EXPECT_FALSE(hot[0].name);
}

TEST(KeyTracker, ReportsAHotKeyAgainOnlyAfterItHasCooled) {
  KeyTracker tracker;
  tracker.configure({.sampling = 1, .hot_threshold = 100}, at(0));
  const auto keys = tracker.open(0, "a");
  count(*keys, "x", 99);
  EXPECT_TRUE(tracker.take_newly_hot(at(1)).empty());
  count(*keys, "x", 1);
  EXPECT_EQ(tracker.take_newly_hot(at(1)).size(), 1U);
  EXPECT_TRUE(tracker.take_newly_hot(at(2)).empty());
  count(*keys, "x", 100);
  EXPECT_TRUE(tracker.take_newly_hot(at(2)).empty());
  EXPECT_TRUE(tracker.take_newly_hot(at(5)).empty());
  count(*keys, "x", 300);
  EXPECT_EQ(tracker.take_newly_hot(at(5)).size(), 1U);
}

TEST(KeyTracker, ForgetsNamesWhenTheyAreNoLongerExposed) {
  KeyTracker tracker;
  tracker.configure({.sampling = 1, .exposes_keys = true}, at(0));
  const auto keys = tracker.open(0, "a");
  count(*keys, "x", 5);
  note(*keys, "x", 5000);
  tracker.configure({.sampling = 1}, at(1));
  EXPECT_TRUE(tracker.hot_keys({}, 9, at(1)).empty());
  EXPECT_TRUE(tracker.big_keys({}, 9).empty());
}

TEST(KeyTracker, KeepsTheBiggestKeysUntilTheyExpire) {
  KeyTracker tracker;
  tracker.configure({.sampling = 1, .exposes_keys = true}, at(0));
  const auto keys = tracker.open(0, "a");
  note(*keys, "small", kBigKeyBytesMin - 1);
  EXPECT_TRUE(tracker.big_keys({}, 9).empty());
  for (std::uint64_t i = 0; i < 100; ++i) {
    note(*keys, std::to_string(i), kBigKeyBytesMin + i);
  }
  note(*keys, "99", kBigKeyBytesMin, 100);
  note(*keys, "98", kBigKeyBytesMin + 98, 100);
  const std::vector<BigKey> big = tracker.big_keys({}, 100);
  ASSERT_EQ(big.size(), kBigKeysMax);
  EXPECT_EQ(big.front().size.bytes, kBigKeyBytesMin + 99);
  EXPECT_EQ(big.back().name, "36");
  tracker.maintain(at(0) + kBigKeyLifetime);
  ASSERT_EQ(tracker.big_keys({}, 100).size(), 1U);
  EXPECT_EQ(tracker.big_keys({}, 100)[0].name, "98");
}

TEST(EscapeKey, LeavesOnlyPrintableAscii) {
  EXPECT_EQ(escape_key("a b\r\\\xff"), R"(a b\x0d\x5c\xff)");
  EXPECT_EQ(escape_key("a b", true), R"(a\x20b)");
}

}  // namespace
}  // namespace kvferry::observe::key_tracker_test
