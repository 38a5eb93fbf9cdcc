#include "proxy/route/tiers/resize_route.h"

#include <gtest/gtest.h>

namespace kvferry::route::resize_route_test {
namespace {

TEST(ResizeCursors, KeepThePassAndThePoolsCursor) {
  for (unsigned bits = 0; bits <= 62; ++bits) {
    for (const bool is_second_pass : {false, true}) {
      const std::uint64_t pool_cursor = (std::uint64_t{1} << bits) - 1;
      const auto number = ResizeCursor{pool_cursor, is_second_pass}.number();
      ASSERT_TRUE(number.has_value());
      EXPECT_EQ(ResizeCursor::of(number.value_or(0)).pool_cursor, pool_cursor);
      EXPECT_EQ(ResizeCursor::of(number.value_or(0)).is_second_pass, is_second_pass);
    }
  }
  EXPECT_FALSE((ResizeCursor{std::uint64_t{1} << 63, false}.number()));
}

}  // namespace
}  // namespace kvferry::route::resize_route_test
