#include "proxy/pool/redis/scan_positions.h"

#include <gtest/gtest.h>

namespace kvferry::pool::scan_positions_test {
namespace {

const base::SteadyTime kNow = base::SteadyTime() + base::Seconds(1000);

TEST(ScanPositions, AreFoundByTheirNumbers) {
  ScanPositions positions;
  const ScanPosition a{.backend_cursor = ~std::uint64_t{0}, .shard = 5000, .fingerprint = 3};
  const ScanPosition b{.backend_cursor = 1, .shard = 2, .fingerprint = 3};
  const std::uint64_t of_a = positions.keep(a, kNow);
  const std::uint64_t of_b = positions.keep(b, kNow);
  EXPECT_LT(of_a, std::uint64_t{1} << ScanPositions::kNumberBits);
  EXPECT_EQ(positions.find(of_b, kNow), b);
  EXPECT_EQ(positions.find(of_a, kNow), a) << "a client may ask twice";
  EXPECT_EQ(positions.find(of_a, kNow), a);
  EXPECT_FALSE(positions.find(of_b + 1, kNow).has_value());
  EXPECT_FALSE(positions.find(of_a - 1, kNow).has_value());
}

TEST(ScanPositions, LiveForTheirTime) {
  ScanPositions positions;
  const std::uint64_t number = positions.keep({}, kNow);
  const base::SteadyTime end = kNow + ScanPositions::kLifetime;
  EXPECT_TRUE(positions.find(number, end - base::Millis(1)).has_value());
  EXPECT_FALSE(positions.find(number, end).has_value());
}

TEST(ScanPositions, TheOldestGoesWhenThereAreTooMany) {
  ScanPositions positions;
  const std::uint64_t first = positions.keep({}, kNow);
  std::uint64_t second = 0;
  for (std::size_t i = 1; i < ScanPositions::kEntriesMax; ++i) {
    second = i == 1 ? positions.keep({}, kNow) : (positions.keep({}, kNow), second);
  }
  EXPECT_TRUE(positions.find(first, kNow).has_value());
  positions.keep({}, kNow);
  EXPECT_FALSE(positions.find(first, kNow).has_value());
  EXPECT_TRUE(positions.find(second, kNow).has_value());
}

TEST(ScanPositions, ThoseOfAnotherRunAreNone) {
  ScanPositions one;
  ScanPositions other;
  const std::uint64_t number = one.keep({}, kNow);
  other.keep({}, kNow);
  EXPECT_FALSE(other.find(number, kNow).has_value());
}

}  // namespace
}  // namespace kvferry::pool::scan_positions_test
