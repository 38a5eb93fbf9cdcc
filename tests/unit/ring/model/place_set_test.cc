#include "ring/model/place_set.h"

#include <algorithm>
#include <bitset>
#include <random>
#include <vector>

#include <gtest/gtest.h>

#include "ring/model/codec.h"

namespace kvferry::convergence::place_set_test {
namespace {

// A bitmap covers all 2^64 places with cells. The cells at both ends are single places, and the
// one in the middle is everything between them.
constexpr std::size_t kEdgeCells = 10;
constexpr std::size_t kCells = 2 * kEdgeCells + 1;
using Bitmap = std::bitset<kCells>;

std::uint64_t first_of(std::size_t cell) {
  return cell <= kEdgeCells ? cell : UINT64_MAX - (kCells - 1 - cell);
}

std::uint64_t last_of(std::size_t cell) {
  return cell + 1 == kCells ? UINT64_MAX : first_of(cell + 1) - 1;
}

PlaceSet set_of(const Bitmap& bitmap) {
  PlaceSet set;
  for (std::size_t cell = 0; cell < kCells; ++cell) {
    if (bitmap[cell]) {
      set.append({first_of(cell), last_of(cell)});
    }
  }
  return set;
}

void expect_same(const PlaceSet& set, const Bitmap& bitmap) {
  EXPECT_TRUE(set.is_well_formed());
  EXPECT_EQ(set.empty(), bitmap.none());
  EXPECT_TRUE(set == set_of(bitmap));
  for (std::size_t cell = 0; cell < kCells; ++cell) {
    EXPECT_EQ(set.contains(first_of(cell)), bitmap[cell]) << cell;
    EXPECT_EQ(set.contains(last_of(cell)), bitmap[cell]) << cell;
  }
}

/// Appends up to five intervals, which may touch, overlap or contain each other.
PlaceSet random_set(std::mt19937& random, Bitmap& bitmap) {
  std::vector<std::size_t> firsts(random() % 6);
  std::ranges::generate(firsts, [&] { return random() % kCells; });
  std::ranges::sort(firsts);
  PlaceSet set;
  for (const std::size_t first : firsts) {
    const std::size_t last = std::min(kCells - 1, first + random() % 6);
    set.append({first_of(first), last_of(last)});
    for (std::size_t cell = first; cell <= last; ++cell) {
      bitmap.set(cell);
    }
  }
  return set;
}

void expect_operations(const PlaceSet& left, const Bitmap& left_bits, const PlaceSet& right,
                       const Bitmap& right_bits) {
  PlaceSet both = left;
  both.add(right);
  expect_same(left, left_bits);
  expect_same(both, left_bits | right_bits);
  expect_same(left.without(right), left_bits & ~right_bits);
  expect_same(left.intersection(right), left_bits & right_bits);
  EXPECT_EQ(left.contains(right), (right_bits & ~left_bits).none());
  EXPECT_EQ(left.overlaps(right), (left_bits & right_bits).any());
}

TEST(PlaceSet, AgreesWithABitmap) {
  for (unsigned seed = 0; seed < 2000 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    Bitmap left_bits;
    Bitmap right_bits;
    const PlaceSet left = random_set(random, left_bits);
    const PlaceSet right = random_set(random, right_bits);
    expect_operations(left, left_bits, right, right_bits);
  }
}

TEST(PlaceSet, AgreesWithABitmapAtTheExtremes) {
  const Bitmap lowest = Bitmap().set(0);
  const Bitmap highest = Bitmap().set(kCells - 1);
  const std::vector<Bitmap> cases = {Bitmap(), ~Bitmap(), lowest,           ~lowest,
                                     highest,  ~highest,  lowest | highest, ~(lowest | highest)};
  for (const Bitmap& left : cases) {
    for (const Bitmap& right : cases) {
      SCOPED_TRACE(left.to_string() + " and " + right.to_string());
      expect_operations(set_of(left), left, set_of(right), right);
    }
  }
}

TEST(PlaceSet, MayBeAddedToItself) {
  const Bitmap bitmap(0b1100101);
  PlaceSet set = set_of(bitmap);
  set.add(set);
  expect_same(set, bitmap);
}

bool decodes_well_formed(const std::vector<PlaceSet::Interval>& intervals) {
  PlaceSet set;
  EXPECT_TRUE(decode(encode(intervals), set));
  return set.is_well_formed();
}

TEST(PlaceSet, ADecodedSetNeedsSortedIntervalsWithGaps) {
  EXPECT_TRUE(decodes_well_formed({{0, 0}, {2, UINT64_MAX}}));
  EXPECT_FALSE(decodes_well_formed({{1, 0}}));
  EXPECT_FALSE(decodes_well_formed({{0, 1}, {2, 3}}));
  EXPECT_FALSE(decodes_well_formed({{0, 5}, {5, 6}}));
  EXPECT_FALSE(decodes_well_formed({{5, 6}, {0, 1}}));
  EXPECT_FALSE(decodes_well_formed({{5, UINT64_MAX}, {1, 2}}));
}

}  // namespace
}  // namespace kvferry::convergence::place_set_test
