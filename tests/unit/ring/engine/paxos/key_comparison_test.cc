#include "ring/engine/paxos/key_comparison.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::key_comparison_test {
namespace {

constexpr Expiry kNow = 1'800'000'000'000;
constexpr Expiry kMargin = kExpiryTolerance.count();

KeyState expiring_at(Expiry expiry) {
  return {.expiry = expiry, .digest = 1};
}

/// Returns a hash whose lasting fields have the digest `lasting`, with one more field that expires
/// at `time` unless that is 0.
KeyState hash_of(std::uint64_t lasting, Expiry time) {
  const std::uint64_t count = time == 0 ? 0 : 1;
  return {.expiry = kPersistent,
          .digest = 1 + (2 * lasting) + count,
          .metadata = {KeyMetadata::Kind::Hash, lasting, count, count, time, time,
                       static_cast<std::uint64_t>(time)}};
}

TEST(KeyComparison, ExpiryTimesMayDifferByTheToleranceAndBeyondTheHorizon) {
  const KeyState key = expiring_at(kNow + 60'000);
  EXPECT_TRUE(has_same_expiry(key, expiring_at(key.expiry + kMargin), kNow));
  EXPECT_FALSE(has_same_expiry(key, expiring_at(key.expiry + kMargin + 1), kNow));
  EXPECT_FALSE(has_same_expiry(key, expiring_at(kPersistent), kNow));
  EXPECT_TRUE(
      has_same_expiry(expiring_at(kNow + kExpiryHorizon.count()), expiring_at(100 * kNow), kNow));
}

TEST(KeyComparison, OnlyAFieldThatIsDueMayBeMissing) {
  EXPECT_TRUE(has_same_content(hash_of(1, kNow + kMargin), hash_of(1, 0), kNow));
  EXPECT_TRUE(has_same_metadata(hash_of(1, 0), hash_of(1, kNow + kMargin), kNow));
  EXPECT_FALSE(has_same_content(hash_of(1, kNow + kMargin + 1), hash_of(1, 0), kNow));
  EXPECT_FALSE(has_same_content(hash_of(1, kNow), hash_of(2, 0), kNow));
}

TEST(KeyComparison, AHashVanishesOnlyWithItsLastField) {
  EXPECT_TRUE(may_have_vanished(hash_of(0, kNow), kNow));
  EXPECT_FALSE(may_have_vanished(hash_of(1, kNow), kNow));
  EXPECT_FALSE(may_have_vanished(hash_of(0, kNow + kMargin + 1), kNow));
}

TEST(KeyComparison, TheTimesOfFieldsMayDifferByTheTolerance) {
  const Expiry later = kNow + 60'000;
  EXPECT_TRUE(has_same_metadata(hash_of(1, later), hash_of(1, later - kMargin), kNow));
  EXPECT_FALSE(has_same_metadata(hash_of(1, later), hash_of(1, later + kMargin + 1), kNow));
  EXPECT_TRUE(has_same_metadata(hash_of(1, later), expiring_at(kPersistent), kNow));
}

TEST(KeyComparison, AReplyCannotAssignMetadataToAKeyThatItLacks) {
  std::vector<KeyState> keys = {hash_of(1, 0)};
  assign_metadata(list_metadata(std::vector{expiring_at(kNow), hash_of(2, kNow)}), keys);
  EXPECT_EQ(keys[0].metadata.kind, KeyMetadata::Kind::None);
}

}  // namespace
}  // namespace kvferry::convergence::key_comparison_test
