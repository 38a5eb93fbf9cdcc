#include "ring/model/version.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::version_test {
namespace {

std::string packed(const Version& version) {
  return {pack_version(version).data(), kVersionBytes};
}

TEST(Version, IsPackedBigEndian) {
  const Version version{.stamp = {.time = 0x0102030405060708, .origin = 0x090a0b0c},
                        .count = 0xf0e0d0c0};
  const std::string bytes = "\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\xf0\xe0\xd0\xc0";
  EXPECT_EQ(packed(version), bytes);
  EXPECT_EQ(unpack_version(bytes), version);
}

TEST(Version, UnpacksOnlyItsExactSize) {
  for (const std::size_t size : {std::size_t{0}, kVersionBytes - 1, kVersionBytes + 1}) {
    EXPECT_EQ(unpack_version(std::string(size, '\0')), std::nullopt) << size;
  }
}

TEST(Version, IsOrderedByTimeThenOriginThenCountAlsoWhenPacked) {
  const std::vector<Version> rising = {{},
                                       {{1, 1}, 0},
                                       {{1, 1}, UINT32_MAX},
                                       {{1, 256}, 0},
                                       {{1, UINT32_MAX}, 0},
                                       {{256, 0}, 0},
                                       {{UINT64_MAX, 0}, 0}};
  for (std::size_t i = 1; i < rising.size(); ++i) {
    EXPECT_LT(rising[i - 1], rising[i]) << i;
    EXPECT_LT(packed(rising[i - 1]), packed(rising[i])) << i;
    EXPECT_FALSE(rising[i].is_zero()) << i;
  }
  EXPECT_TRUE(rising[0].is_zero());
}

TEST(Stamp, HasMillisecondsAboveItsCounter) {
  EXPECT_EQ(Stamp::at(3).time, 0x30000U);
  EXPECT_EQ(Stamp{.time = 0x3ffff}.unix_ms(), 3);
  EXPECT_TRUE(Stamp::at(0).is_zero());
  EXPECT_TRUE(Stamp::at(-1).is_zero());
}

// Stored records and the peer protocol depend on these values.
TEST(Segment, IsTheTopOfTheKeysXxh3) {
  EXPECT_EQ(hash_bytes(""), 0x2d06800538d394c2U);
  EXPECT_EQ(hash_bytes("a", 7), 0x9ed5888bc5a2a094U);
  EXPECT_EQ(segment_of(""), 0x2d06U);
  EXPECT_EQ(segment_of("a"), 0xe6c6U);
  EXPECT_EQ(segment_of({"a\0b", 3}), 0xd5a0U);
  EXPECT_EQ(segment_of("user/1"), 0xa410U);
  EXPECT_EQ(segment_of("{user}/1"), 0xda70U);
  EXPECT_EQ(segment_of(std::string(100, 'k')), 0xe57aU);
  EXPECT_EQ(segment_of(std::string(300, 'k')), 0x3e90U);
  EXPECT_EQ(segment_of("user/1", 4), 0xaU);
}

}  // namespace
}  // namespace kvferry::convergence::version_test
