#include "core/base/resources/size_text.h"

#include <gtest/gtest.h>

namespace kvferry::base::size_text_test {
namespace {

TEST(SizeText, UsesTheLargestUnitThatFits) {
  EXPECT_EQ(size_text(1023), "1023 B");
  EXPECT_EQ(size_text(1536), "1.5 KiB");
  EXPECT_EQ(size_text(std::uint64_t{1} << 41), "2048.0 GiB");
}

}  // namespace
}  // namespace kvferry::base::size_text_test
