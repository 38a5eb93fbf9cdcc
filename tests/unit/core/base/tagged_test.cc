#include "core/base/tagged.h"

#include <cstdint>
#include <type_traits>

#include <gtest/gtest.h>

namespace kvferry::base::tagged_test {
namespace {

using Apples = Tagged<struct ApplesTag, std::uint64_t>;
using Pears = Tagged<struct PearsTag, std::uint64_t>;

template <typename One, typename Other>
constexpr bool kMixes =
    std::is_constructible_v<One, Other> || requires(One one, Other other) { one == other; } ||
    requires(One one, Other other) { one < other; } ||
    requires(One one, Other other) { one - other; };

TEST(Tagged, TwoTagsDoNotMix) {
  EXPECT_FALSE((kMixes<Apples, Pears>));
  EXPECT_TRUE((kMixes<Apples, Apples>));
}

TEST(Tagged, CountsLikeItsInteger) {
  Apples apples = 3;
  static_assert(std::is_same_v<decltype(apples + 1), Apples>);
  static_assert(std::is_same_v<decltype(apples - Apples(1)), std::uint64_t>);
  EXPECT_EQ(++apples - 1, 3U);
  EXPECT_LT(apples, apples + 1);
}

}  // namespace
}  // namespace kvferry::base::tagged_test
