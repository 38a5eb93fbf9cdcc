#include "core/base/printable.h"

#include <gtest/gtest.h>

namespace kvferry::base::printable_test {
namespace {

TEST(Printable, EscapesControlCharactersAndSeparators) {
  EXPECT_EQ(printable("a\r\n\x1b\x7f\xc2\x9bz"), R"(a\x0d\x0a\x1b\x7f\xc2\x9bz)");
  EXPECT_EQ(printable(std::string_view("\0", 1)), R"(\x00)");
  EXPECT_EQ(printable("a b,c=d", " ="), R"(a\x20b,c\x3dd)");
}

TEST(Printable, KeepsAllOtherBytes) {
  for (const char* const text : {"", R"(a b\"c)", "\xc3\xa9\xe2\x82\xac", "\xe9\xff\xc2"}) {
    EXPECT_EQ(printable(text), text);
  }
}

TEST(Printable, EscapesInvalidUtf8TooForATerminal) {
  EXPECT_EQ(terminal_safe("z\xc3\xbcrich/a/0"), "z\xc3\xbcrich/a/0");
  EXPECT_EQ(terminal_safe("\x1b[2J\n\x7f\xc2\x9b\xff"), R"(\x1b[2J\x0a\x7f\xc2\x9b\xff)");
}

}  // namespace
}  // namespace kvferry::base::printable_test
