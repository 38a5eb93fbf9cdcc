#include "ring/discovery/seed_overlay.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::ring::seed_overlay_test {
namespace {

std::vector<Seed> seeds(std::string_view text) {
  return parse_seed_list(text).value();
}

TEST(Overlay, TheUpperListDecidesAboutItsTokensAndAddresses) {
  const std::array<std::string_view, 3> cases[] = {
      {"b:1:r:d:2", "a:1:r:d:1", "a:1:r:d:1|b:1:r:d:2"},
      {"b:1:r:d:1", "a:1:r:d:1", "b:1:r:d:1"},
      {"b:1:s:d:1", "a:1:r:d:1", "a:1:r:d:1|b:1:s:d:1"},
      {"b:1:r:d:1", "a:1:r:d:1,2", "a:1:r:d:2|b:1:r:d:1"},
      {"a:1:s:d:2", "a:1:r:d:1", "a:1:s:d:2"},
      {"a:1:r:d:3|a:2:r:d:2|a:1:r:d:1", "", "a:1:r:d:1,3|a:2:r:d:2"}};
  for (const auto& [upper, lower, both] : cases) {
    EXPECT_TRUE(overlay(seeds(upper), seeds(lower)) == seeds(both)) << both;
  }
}

}  // namespace
}  // namespace kvferry::ring::seed_overlay_test
