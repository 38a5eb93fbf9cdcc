#include "core/base/text_file.h"

#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::base::text_file_test {
namespace {

std::string utf16(std::u16string_view text, bool is_big_endian) {
  std::string out;
  for (const char16_t unit : text) {
    const auto high = static_cast<char>(unit >> 8U);
    const auto low = static_cast<char>(unit & 0xffU);
    out.push_back(is_big_endian ? high : low);
    out.push_back(is_big_endian ? low : high);
  }
  return out;
}

std::string outcome(const Result<std::string>& text) {
  return text ? *text : "error: " + text.error().text();
}

TEST(DecodeText, RemovesTheByteOrderMarkAndCarriageReturns) {
  EXPECT_EQ(outcome(decode_text("\ufeffa: 1\r\n\r\nb: 2\r\n")), "a: 1\n\nb: 2\n");
  EXPECT_EQ(outcome(decode_text("\ufeff")), "");
  EXPECT_EQ(outcome(decode_text("")), "");
}

TEST(DecodeText, KeepsAllOtherBytes) {
  const std::string bytes("caf\xe9 \r \0 \t\n", 11);
  EXPECT_EQ(outcome(decode_text(bytes, BareCr::IsText)), bytes);
}

TEST(DecodeText, EndsALineAtABareCarriageReturn) {
  EXPECT_EQ(outcome(decode_text("a\rb\r\rc\r\nd\r")), "a\nb\n\nc\nd\n");
}

TEST(DecodeText, ConvertsUtf16OfBothByteOrders) {
  for (const bool is_big_endian : {false, true}) {
    EXPECT_EQ(outcome(decode_text(utf16(u"\ufeffa\u00e9\u20ac\U0001f600\r\n", is_big_endian))),
              "a\u00e9\u20ac\U0001f600\n");
  }
}

TEST(DecodeText, NamesAnEncodingThatItCannotRead) {
  const std::string damaged = "error: is damaged UTF-16; save it as UTF-8";
  EXPECT_EQ(outcome(decode_text(utf16(u"\ufeffa", false) + "b")), damaged);
  EXPECT_EQ(outcome(decode_text(utf16(u"\ufeff\xd83d", false))), damaged);
  EXPECT_EQ(outcome(decode_text(utf16(u"\ufeff\xd83dz", false))), damaged);
  EXPECT_EQ(outcome(decode_text(utf16(u"\ufeff\xde00", true))), damaged);
}

TEST(ReadTextFile, RefusesAFileAboveTheLimit) {
  const test::TempFolder folder;
  const std::string text(40000, 'x');
  folder.write("a", text);
  EXPECT_EQ(outcome(read_text_file(folder.file("a"), text.size())), text);
  EXPECT_EQ(outcome(read_text_file(folder.file("a"), text.size() - 1)),
            "error: cannot read '" + folder.file("a") + "': the file is larger than 39999 bytes");
}

TEST(ReadTextFile, NamesTheFileAndTheCause) {
  const test::TempFolder folder;
  folder.write("a", utf16(u"\ufeffpool:", false) + "x");
  const std::string failure = "error: cannot read '" + folder.path();
  EXPECT_EQ(outcome(read_text_file(folder.file("a"), 100)),
            failure + "/a': the file is damaged UTF-16; save it as UTF-8");
  EXPECT_EQ(outcome(read_text_file(folder.file("b"), 100)),
            failure + "/b': No such file or directory");
  EXPECT_EQ(outcome(read_text_file(folder.path(), 100)), failure + "': Is a directory");
}

TEST(FindLookalike, ReturnsTheFirstOne) {
  EXPECT_FALSE(find_lookalike("caf\u00e9 \"a\" - \u20ac"));
  const Lookalike found = find_lookalike("\u00e9:\u00a0\u201cx\u201d").value_or(Lookalike{});
  EXPECT_EQ(found.offset, 3U);
  EXPECT_EQ(found.name, "a no-break space (U+00A0)");
}

}  // namespace
}  // namespace kvferry::base::text_file_test
