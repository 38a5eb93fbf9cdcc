#include "server/cli/copy/piece_sizer.h"

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::cli {
namespace {

constexpr std::uint64_t kSizerGoal = 1 << 20;

struct SizedReads {
  std::uint64_t largest_reply = 0;
  std::size_t requests = 0;
};

/// Each run is a number of elements and their size.
SizedReads read_runs(const std::vector<std::pair<std::size_t, std::uint64_t>>& runs,
                     bool knows_size = true) {
  std::vector<std::uint64_t> sizes;
  for (const auto& [count, bytes] : runs) {
    sizes.insert(sizes.end(), count, bytes);
  }
  const std::uint64_t total = std::accumulate(sizes.begin(), sizes.end(), std::uint64_t{0});
  PieceSizer sizer(kSizerGoal, knows_size ? total : 0, sizes.size());
  SizedReads reads;
  for (auto next = sizes.begin(); next != sizes.end(); ++reads.requests) {
    const auto end =
        next + std::min(static_cast<std::ptrdiff_t>(sizer.count()), sizes.end() - next);
    const std::uint64_t reply = std::accumulate(next, end, std::uint64_t{0});
    reads.largest_reply = std::max(reads.largest_reply, reply);
    sizer.advance(reply);
    next = end;
  }
  return reads;
}

TEST(PieceSizer, KeepsTheRepliesOfEqualElementsWithinTheGoal) {
  EXPECT_LE(read_runs({{400, 100'000}}).largest_reply, kSizerGoal);
  EXPECT_LE(read_runs({{400, 100'000}}, false).largest_reply, kSizerGoal);
  EXPECT_EQ(read_runs({{5, 9'000'000}}).largest_reply, 9'000'000U);
}

TEST(PieceSizer, ReadsSmallElementsInFewRequests) {
  EXPECT_LT(read_runs({{1'000'000, 20}}).requests, 500U);
  EXPECT_LT(read_runs({{1'000'000, 20}}, false).requests, 500U);
}

TEST(PieceSizer, ExpectsLargeElementsThatTheTotalReveals) {
  EXPECT_LE(read_runs({{50'000, 10}, {400, 100'000}, {50'000, 10}}).largest_reply, 4 * kSizerGoal);
  EXPECT_LE(read_runs({{200, 100'000}, {50'000, 10}, {200, 100'000}}).largest_reply,
            8 * kSizerGoal);
}

}  // namespace
}  // namespace kvferry::cli
