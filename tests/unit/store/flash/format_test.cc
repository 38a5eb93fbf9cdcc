#include "store/flash/format.h"

#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/tests_folder.h"
#include "tests/unit/store/flash/flash_probe.h"

namespace kvferry::flash::format_test {
namespace {

constexpr Location kStart{.page = 3, .generation = 7, .offset = kPageStartBytes};
constexpr std::size_t kEntryBytesMax = 16'384;

Entry append_entry(std::string& bytes, const std::string& key, const std::string& value) {
  Entry entry{checksum_of(key + value), kStart, static_cast<std::uint32_t>(value.size()),
              static_cast<std::uint8_t>(key.size())};
  entry.location.offset += static_cast<std::uint32_t>(bytes.size());
  std::string head(kEntryHeadBytes, '\0');
  put_entry_head(head.data(), entry);
  bytes += head + key + value;
  return entry;
}

std::vector<Entry> scan(std::string_view bytes, const Location& start = kStart) {
  std::vector<Entry> entries;
  EntryScanner scanner(bytes, start, kEntryBytesMax);
  while (const std::optional<Entry> entry = scanner.next()) {
    entries.push_back(*entry);
  }
  return entries;
}

std::string flipped(std::string bytes, std::size_t bit) {
  bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
  return bytes;
}

TEST(FlashFormat, AHeaderWithAnyFlippedBitIsRejected) {
  const FileHeader header{.page_bytes = 65'536, .pages = 9, .file_number = 1, .identity = 77};
  const std::string bytes(compose_file_header(header).data(), kFileHeaderBytes);
  EXPECT_EQ(parse_file_header(bytes), header);
  EXPECT_EQ(parse_file_header(bytes.substr(0, kFileHeaderBytes - 1)), std::nullopt);
  for (std::size_t bit = 0; bit < bytes.size() * 8; ++bit) {
    EXPECT_EQ(parse_file_header(flipped(bytes, bit)), std::nullopt) << bit;
  }
}

TEST(FlashFormat, AnyFlippedBitDamagesOnlyItsOwnEntry) {
  std::string bytes;
  const Entry first = append_entry(bytes, "key", patterned(1, 40));
  const std::size_t first_bytes = bytes.size();
  const Entry second = append_entry(bytes, "other", patterned(2, 40));
  EXPECT_TRUE(is_intact(first, bytes.substr(0, first_bytes)));
  for (std::size_t bit = 0; bit < first_bytes * 8; ++bit) {
    const std::string damaged = flipped(bytes, bit);
    EXPECT_FALSE(is_intact(first, damaged.substr(0, first_bytes))) << bit;
    const std::vector<Entry> found = scan(damaged);
    ASSERT_FALSE(found.empty()) << bit;
    EXPECT_EQ(found.back(), second) << bit;
  }
}

TEST(FlashFormat, AnEntryIsValidOnlyAtItsOwnLocationAndGeneration) {
  std::string bytes;
  Entry entry = append_entry(bytes, "key", "value");
  for (const Location& other : {Location{4, 7, kPageStartBytes}, Location{3, 8, kPageStartBytes},
                                Location{3, 7, kPageStartBytes + 1}}) {
    entry.location = other;
    EXPECT_FALSE(is_intact(entry, bytes));
    EXPECT_TRUE(scan(bytes, other).empty());
  }
}

TEST(FlashFormat, AScanStopsBeforeAnEntryThatIsCutOff) {
  std::string bytes;
  append_entry(bytes, "a", "first");
  const std::size_t first_bytes = bytes.size();
  append_entry(bytes, "b", "second");
  for (std::size_t size = first_bytes; size < bytes.size(); ++size) {
    EntryScanner scanner(std::string_view(bytes).substr(0, size), kStart, kEntryBytesMax);
    EXPECT_TRUE(scanner.next().has_value());
    EXPECT_FALSE(scanner.next().has_value());
    EXPECT_EQ(scanner.scanned_bytes(), first_bytes);
  }
}

TEST(FlashFormat, TheFixtureOfVersion1IsRead) {
  const std::string file = read_file(test::tests_folder() + "/data/flash/format1.flash");
  const FileHeader header = parse_file_header(file).value_or(FileHeader{});
  EXPECT_EQ(header.page_bytes, 65'536U);
  EXPECT_EQ(header.pages, 1U);
  const std::vector<Entry> entries = scan(file.substr(kPageStartBytes), {0, 1, kPageStartBytes});
  ASSERT_EQ(entries.size(), 1U);
  const std::string bytes = file.substr(kPageStartBytes, stored_bytes(entries[0]));
  EXPECT_TRUE(is_intact(entries[0], bytes));
  EXPECT_EQ(bytes.substr(kEntryHeadBytes, 15), "large0123456789");
}

}  // namespace
}  // namespace kvferry::flash::format_test
