#include "proxy/front/redis/tracking/tracking_mode.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::front::tracking_mode_test {
namespace {

std::string change(TrackingMode& mode, const std::vector<std::string_view>& words) {
  return change_tracking_mode(words, [](std::uint64_t id) { return id == 7; }, mode);
}

TEST(TrackingMode, PrefixesAccumulateAndAnErrorChangesNothing) {
  TrackingMode mode;
  EXPECT_EQ(change(mode, {"on", "bcast", "prefix", "m:", "redirect", "7"}), "");
  EXPECT_NE(change(mode, {"on", "bcast", "prefix", "z", "prefix", "m:1"}), "");
  EXPECT_EQ(mode.redirect, 7U);
  EXPECT_EQ(change(mode, {"on", "bcast", "prefix", "b"}), "");
  EXPECT_TRUE(mode.has_prefix_of("b"));
  EXPECT_TRUE(mode.has_prefix_of("m:1"));
  for (const std::string_view key : {"", "a", "m", "z"}) {
    EXPECT_FALSE(mode.has_prefix_of(key)) << key;
  }
  EXPECT_EQ(change(mode, {"on", "bcast"}), "");
  EXPECT_TRUE(mode.has_prefix_of("z"));
}

TEST(TrackingMode, LimitsTheLengthOfAPrefix) {
  TrackingMode mode;
  const std::string prefix(kTrackingPrefixBytesMax + 1, 'p');
  EXPECT_TRUE(change(mode, {"on", "bcast", "prefix", prefix}).starts_with("ERR kvferry:"));
  EXPECT_EQ(change(mode, {"on", "bcast", "prefix", std::string_view(prefix).substr(1)}), "");
}

}  // namespace
}  // namespace kvferry::front::tracking_mode_test
