#include "core/protocol/redis_commands/set_options.h"

#include <vector>

#include <gtest/gtest.h>

namespace kvferry::redis::set_options_test {
namespace {

SetOptions set(std::vector<std::string_view> options) {
  options.insert(options.begin(), {"SET", "nx", "get"});
  return set_options_of(options);
}

TEST(SetOptions, AKeyOrValueIsNeverAnOption) {
  EXPECT_TRUE(set({}).is_plain());
  EXPECT_FALSE(set({"IFEQ", "get"}).returns_old);
  EXPECT_FALSE(set({"EX", "nx"}).if_absent);
}

TEST(SetOptions, FindsTheTimeInAnyPlaceAndLetterCase) {
  const SetOptions options = set({"nX", "PxAt", "5", "GET"});
  EXPECT_EQ(options.form, (ExpiryForm{.is_in_seconds = false, .is_relative = false}));
  EXPECT_EQ(options.expiry_at, 5U);
  EXPECT_TRUE(options.if_absent && options.returns_old && !options.is_malformed);
  EXPECT_EQ(set({"EX", "1", "EX", "2"}).expiry_at, 6U);
}

TEST(SetOptions, RefusesWhatRedisRefuses) {
  for (const auto& options : std::vector<std::vector<std::string_view>>{{"EX"},
                                                                        {"NX", "XX"},
                                                                        {"EX", "1", "PX", "1"},
                                                                        {"KEEPTTL", "EX", "1"},
                                                                        {"PERSIST"},
                                                                        {"other"}}) {
    EXPECT_TRUE(set(options).is_malformed) << options.front();
  }
  EXPECT_TRUE(getex_options_of(std::vector<std::string_view>{"GETEX", "k", "NX"}).is_malformed);
  EXPECT_FALSE(
      getex_options_of(std::vector<std::string_view>{"GETEX", "k", "PERSIST"}).is_malformed);
}

}  // namespace
}  // namespace kvferry::redis::set_options_test
