#include "ring/stores/redis_log/packed_reader.h"

#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::convergence {
namespace {

using std::string_view_literals::operator""sv;

TEST(PackedReader, ReadsIntegersOfEachWidth) {
  PackedReader reader("\x07\xff\xcc\x80\xd1\xff\x00\xcf\0\0\x01\0\0\0\0\0\xd2\x80\0\0\0"sv);
  for (const std::int64_t expected : {7L, -1L, 128L, -256L, 1L << 40, -(1L << 31)}) {
    EXPECT_EQ(reader.next().integer_or(0), expected);
  }
  EXPECT_FALSE(reader.has_failed());
}

TEST(PackedReader, ReadsTheElementsOfAnArrayAfterIt) {
  PackedReader reader("\x93\xa2hi\xd9\x01\0\xc3"sv);
  EXPECT_EQ(reader.next().number, 3);
  EXPECT_EQ(reader.next().text, "hi");
  EXPECT_EQ(reader.next().text, "\0"sv);
  EXPECT_EQ(reader.next().kind, Packed::Kind::True);
}

TEST(PackedReader, ReadsNothingAfterAMalformedValue) {
  for (const std::string_view bytes :
       {""sv, "\xa9x\x01"sv, "\xcf\x01\x01"sv, "\xc1\x01"sv, "\xdb\xff\xff\xff\xff\x01"sv}) {
    PackedReader reader(bytes);
    EXPECT_EQ(reader.next().kind, Packed::Kind::Invalid);
    EXPECT_EQ(reader.next().kind, Packed::Kind::Invalid);
    EXPECT_TRUE(reader.has_failed());
  }
}

}  // namespace
}  // namespace kvferry::convergence
