#include "store/local/redis/expiry.h"

#include <gtest/gtest.h>

namespace kvferry::local::expiry_test {
namespace {

constexpr std::int64_t kNow = 1'800'000'000'123;

TEST(Expiry, CountsAsItsFormSays) {
  EXPECT_EQ(read_expiry("10", {.is_in_seconds = true, .is_relative = true}, false, kNow).at_ms,
            kNow + 10'000);
  EXPECT_EQ(read_expiry("10", {.is_in_seconds = false, .is_relative = true}, false, kNow).at_ms,
            kNow + 10);
  EXPECT_EQ(read_expiry("10", {.is_in_seconds = true, .is_relative = false}, false, kNow).at_ms,
            10'000);
  EXPECT_EQ(read_expiry("10", {.is_in_seconds = false, .is_relative = false}, false, kNow).at_ms,
            10);
}

TEST(Expiry, MayBePastOnlyWhereItIsGood) {
  EXPECT_EQ(read_expiry("-1", {}, true, kNow).at_ms, kNow - 1'000);
  EXPECT_EQ(read_expiry("-1", {}, false, kNow).error, ExpiryError::OutOfRange);
  EXPECT_EQ(read_expiry("0", {}, false, kNow).error, ExpiryError::OutOfRange);
}

TEST(Expiry, StaysInRange) {
  EXPECT_EQ(read_expiry("x", {}, true, kNow).error, ExpiryError::NoInteger);
  EXPECT_EQ(read_expiry("9223372036854775807", {}, true, kNow).error, ExpiryError::OutOfRange);
  EXPECT_EQ(read_expiry("-9223372036854775808", {}, true, kNow).error, ExpiryError::OutOfRange);
  const ExpiryForm milliseconds{.is_in_seconds = false, .is_relative = true};
  EXPECT_EQ(read_expiry("9223372036854775807", milliseconds, true, kNow).error,
            ExpiryError::OutOfRange);
}

TEST(Expiry, KeepsItsMillisecondsInTheStore) {
  for (const base::WallOffset offset : {base::WallOffset{}, base::WallOffset{-3'600'007}}) {
    EXPECT_EQ(instant_of(kNow, offset).total_millis(), kNow - offset.ahead_ms);
    EXPECT_EQ(milliseconds_of(instant_of(kNow, offset), offset), kNow);
    EXPECT_EQ(instant_of(std::int64_t{1} << 60, offset).get(), 4'294'967'295U);
  }
  EXPECT_EQ(instant_of(0, {}), base::kLongAgo);
  EXPECT_EQ(instant_of(-5, {}), base::kLongAgo);
}

}  // namespace
}  // namespace kvferry::local::expiry_test
