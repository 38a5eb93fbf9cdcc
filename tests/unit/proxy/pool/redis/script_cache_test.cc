#include "core/protocol/redis_commands/script_cache.h"

#include <gtest/gtest.h>

#include "proxy/pool/redis/known_scripts.h"

namespace kvferry::pool::script_cache_test {
namespace {

using redis::ScriptCache;
using redis::ScriptDigest;

TEST(ScriptDigest, IsWhatAServerNamesAScriptBy) {
  const ScriptDigest digest = ScriptDigest::of("return 1");
  EXPECT_EQ(digest.text(), "e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
  EXPECT_EQ(ScriptDigest::parse("E0E1F9FABFC9D4800C877A703B823AC0578FF8DB"), digest);
  EXPECT_EQ(ScriptDigest::of("").text(), "da39a3ee5e6b4b0d3255bfef95601890afd80709");
  for (const char* text :
       {"", "e0e1f9fabfc9d4800c877a703b823ac0578ff8d", "e0e1f9fabfc9d4800c877a703b823ac0578ff8dbb",
        "g0e1f9fabfc9d4800c877a703b823ac0578ff8db", "e0e1f9fabfc9d4800c877a703b823ac0578ff8d "}) {
    EXPECT_FALSE(ScriptDigest::parse(text).has_value()) << text;
  }
}

class ScriptCacheTest : public testing::Test {
 protected:
  /// Puts a body of `size` bytes in.
  static ScriptDigest put(ScriptCache& cache, char letter, std::size_t size) {
    const std::string body(size, letter);
    cache.put(ScriptDigest::of(body), body);
    return ScriptDigest::of(body);
  }
};

TEST_F(ScriptCacheTest, WhatWasNotUsedForTheLongestGoesFirst) {
  ScriptCache cache(3 * 1000 + 3 * 128);
  const ScriptDigest a = put(cache, 'a', 1000);
  const ScriptDigest b = put(cache, 'b', 1000);
  const ScriptDigest c = put(cache, 'c', 1000);
  EXPECT_EQ(cache.losses(), 0U);
  EXPECT_EQ(cache.bytes(), 3U * 1128U);
  ASSERT_NE(cache.find(a), nullptr);
  const auto held = cache.find(b);
  put(cache, 'c', 1000);  // Again: it is used.
  cache.find(a);
  put(cache, 'd', 1000);
  EXPECT_EQ(cache.find(b), nullptr);
  EXPECT_EQ(*held, std::string(1000, 'b')) << "who has it keeps it";
  EXPECT_NE(cache.find(a), nullptr);
  EXPECT_NE(cache.find(c), nullptr);
  EXPECT_EQ(cache.losses(), 1U);
}

TEST_F(ScriptCacheTest, ItsLimitHoldsAtItsEdge) {
  ScriptCache cache(1128);
  const ScriptDigest fits = put(cache, 'a', 1000);
  EXPECT_NE(cache.find(fits), nullptr);
  EXPECT_EQ(cache.find(put(cache, 'b', 1001)), nullptr);
  EXPECT_NE(cache.find(fits), nullptr) << "one that is too large drives out none";
  cache.set_limit(1127);
  EXPECT_EQ(cache.find(fits), nullptr);
  cache.set_limit(0);
  EXPECT_EQ(cache.find(put(cache, 'c', 0)), nullptr);
  EXPECT_EQ(cache.bytes(), 0U);
}

TEST_F(ScriptCacheTest, ClearedItIsEmpty) {
  ScriptCache cache;
  const ScriptDigest a = put(cache, 'a', 10);
  cache.clear();
  EXPECT_EQ(cache.find(a), nullptr);
  EXPECT_EQ(cache.clears(), 1U);
  EXPECT_EQ(cache.bytes(), 0U);
}

TEST(KnownScripts, ForgetsAllInAnotherEpoch) {
  using Answer = KnownScripts::Answer;
  KnownScripts known;
  const ScriptDigest a = ScriptDigest::of("a");
  const base::SteadyTime now{};
  EXPECT_EQ(known.has(a, 1, now), Answer::Unknown);
  known.add(a, 1, now);
  EXPECT_EQ(known.has(a, 1, now), Answer::Known);
  EXPECT_EQ(known.has(a, 1, now + KnownScripts::kRenewal), Answer::Due);
  EXPECT_EQ(known.has(a, 1, now + KnownScripts::kRenewal), Answer::Known);
  EXPECT_EQ(known.has(a, 2, now), Answer::Unknown);
  known.add(a, 2, now);
  known.remove(a);
  EXPECT_EQ(known.has(a, 2, now), Answer::Unknown);
}

}  // namespace
}  // namespace kvferry::pool::script_cache_test
