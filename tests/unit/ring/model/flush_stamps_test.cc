#include "ring/model/flush_stamps.h"

#include <fstream>
#include <iterator>

#include <gtest/gtest.h>

#include "tests/support/tests_folder.h"

namespace kvferry::convergence::flush_stamps_test {
namespace {

FlushStamps stamps_of(std::initializer_list<FlushStamp> all) {
  FlushStamps stamps;
  for (const FlushStamp& stamp : all) {
    stamps.raise(stamp);
  }
  return stamps;
}

TEST(FlushStamps, CoverOnlyEarlierWritesOfTheirDatabase) {
  const FlushStamps stamps = stamps_of({{3, 50}, {0, 70}});
  EXPECT_TRUE(stamps.covers(key_name(3, "k"), {.time = 49}));
  EXPECT_FALSE(stamps.covers(key_name(3, "k"), {.time = 50}));
  EXPECT_TRUE(stamps.covers("k", {.time = 50}));
  EXPECT_FALSE(stamps.covers(key_name(2, "k"), {.time = 1}));
  EXPECT_FALSE(stamps.covers("k", {}));
}

TEST(FlushStamps, DoNotDependOnTheOrderInWhichTheyArrive) {
  EXPECT_EQ(stamps_of({{3, 20}, {0, 70}, {3, 50}}), stamps_of({{3, 50}, {3, 20}, {0, 70}}));
  EXPECT_NE(stamps_of({{3, 20}, {0, 70}}).hash(), stamps_of({{3, 50}, {0, 70}}).hash());
}

TEST(FlushStamps, ReadAndWriteTheFixtureOfFormat1AndNoticeDamage) {
  std::ifstream file(test::tests_folder() + "/data/convergence/flush_stamps_format_1.bin",
                     std::ios::binary);
  const std::string bytes(std::istreambuf_iterator<char>(file), {});
  EXPECT_EQ(FlushStamps::parse(bytes), stamps_of({{0, 70}, {3, 50}}));
  EXPECT_EQ(stamps_of({{0, 70}, {3, 50}}).serialize(), bytes);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    ++damaged[at];
    EXPECT_FALSE(FlushStamps::parse(damaged)) << at;
  }
}

}  // namespace
}  // namespace kvferry::convergence::flush_stamps_test
