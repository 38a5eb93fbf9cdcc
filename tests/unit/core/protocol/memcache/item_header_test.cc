#include "core/protocol/memcache/item_header.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/memcache/reply_parser.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::memcache::item_header_test {
namespace {

/// From memory of exactly that size, so that a sanitizer sees a byte read behind it.
ItemHeader peek(std::string_view bytes) {
  const std::vector<char> exact(bytes.begin(), bytes.end());
  return peek_item_header({exact.data(), exact.size()});
}

TEST(ItemHeader, ReadsKeysOfEachLengthWithAndWithoutCas) {
  for (std::size_t size = 1; size <= kKeyBytesMax; ++size) {
    for (const char* const fields : {" 0 17\r\n", " 4294967295 17 18446744073709551615\r\n"}) {
      const std::string line = "VALUE " + std::string(size, size % 2 == 0 ? '!' : '\xa0') + fields;
      const ItemHeader header = peek(line + "value");
      EXPECT_EQ(header.line_bytes, line.size());
      EXPECT_EQ(header.key_bytes, size);
      EXPECT_EQ(header.value_bytes, 17U);
    }
  }
}

TEST(ItemHeader, ReadsNoLineThatIsCut) {
  const std::string_view line = "VALUE some:longer:key 12 345 6789\r\n";
  for (std::size_t size = 0; size < line.size(); ++size) {
    EXPECT_EQ(peek(line.substr(0, size)).line_bytes, 0U) << size;
  }
}

TEST(ItemHeader, LeavesLimitsAndMissingFieldsToTheParser) {
  const std::string too_long = "VALUE " + std::string(kReplyLineBytesMax, 'k') + " 0 1";
  for (const std::string line : {"VALUE k 0 18446744073709551617", "VALUE k 0 9999999999",
                                 "VALUE  0 1", "VALUE k 0", "VALUE k 0 ", too_long.c_str()}) {
    EXPECT_EQ(peek(line + "\r\nx\r\nEND\r\n").line_bytes, 0U) << line;
  }
}

TEST(ItemHeader, AgreesWithTheGeneralReadingWhicheverByteIsChanged) {
  const std::string reply = "VALUE some:longer:key 1 23 4\r\nvalue\r\n";
  std::size_t read_count = 0;
  for (std::size_t change = 0; change < reply.size() * 256; ++change) {
    std::string bytes = reply;
    bytes[change / 256] = static_cast<char>(change % 256);
    const ItemHeader item = peek(bytes);
    if (item.line_bytes == 0) {
      continue;
    }
    ++read_count;
    const std::string line = bytes.substr(0, bytes.find('\n') + 1);
    ValueHeader general;
    ASSERT_TRUE(read_value_header(line, general)) << line;
    EXPECT_EQ(item.line_bytes, line.size()) << line;
    EXPECT_EQ(line.substr(ItemHeader::kWord.size(), item.key_bytes), general.key) << line;
    EXPECT_EQ(item.value_bytes, general.value_bytes) << line;
  }
  EXPECT_GT(read_count, 3000U);
}

}  // namespace
}  // namespace kvferry::memcache::item_header_test
