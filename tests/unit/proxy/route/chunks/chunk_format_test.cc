#include "proxy/route/chunks/chunk_format.h"

#include <gtest/gtest.h>

namespace kvferry::route::chunk_format_test {
namespace {

TEST(ChunkFormatTest, AcceptsIndexesUpToTheLimits) {
  EXPECT_EQ(parse_chunk_index("1-1-0"), (ChunkIndex{.count = 1, .id = 0}));
  EXPECT_EQ(parse_chunk_index("1-1048576-18446744073709551615"),
            (ChunkIndex{.count = kChunksMax, .id = UINT64_MAX}));
}

TEST(ChunkFormatTest, RefusesEveryOtherText) {
  for (const char* const text : {"", "1-", "1-3", "1-3-", "2-3-7", "1-0-7", "1-03-7", "1-3-7-7",
                                 "1-3-7 ", "1-1048577-7", "1-3-18446744073709551616"}) {
    EXPECT_EQ(parse_chunk_index(text), std::nullopt) << text;
  }
}

TEST(ChunkFormatTest, ChangesOnlyKeysThatAServerWouldRefuse) {
  const std::string longest(246, 'k');
  EXPECT_EQ(chunk_key(longest, 0, 7), longest + ":0:7");
  EXPECT_EQ(chunk_key(longest, 10, 7), std::string(kShortenedKeyBytes, 'k') + ":10:7");
  EXPECT_EQ(chunk_key(std::string_view("a \r\n\0b", 6), 0, 7), "a____b:0:7");
}

}  // namespace
}  // namespace kvferry::route::chunk_format_test
