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

}  // namespace
}  // namespace kvferry::base::printable_test
