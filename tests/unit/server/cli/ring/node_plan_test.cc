#include "server/cli/ring/node_plan.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::cli::node_plan_test {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using Texts = std::vector<std::string>;

/// Returns the seeds of the ring of `first` after a change, or the error.
std::string changed(const Texts& first, const Texts& removed, const Texts& added,
                    ring::KeyHash hash = ring::KeyHash::Murmur) {
  const auto nodes =
      plan_nodes(plan_nodes({}, {}, first, hash).value(), removed, added, hash, Growth::OneToken);
  if (!nodes) {
    return nodes.error().text();
  }
  std::string text;
  for (const ring::RingNode& node : *nodes) {
    text += (text.empty() ? "" : " ") + seed_line(node);
  }
  return text;
}

TEST(NodePlan, ReadsNodesWithAndWithoutPortAndTokens) {
  EXPECT_EQ(changed({}, {}, {"h:a:d", "i:70:1:d", "[fd00::1]:c:d", "fd00::2:70:e:d:5,6 name"}),
            "h:8101:a:d:0 i:70:1:d:0 [fd00::1]:8101:c:d:0 [fd00::2]:70:e:d:5,6");
}

TEST(NodePlan, RefusesIncompleteAndAmbiguousNodes) {
  for (const char* const text : {"", "h", "h:a", "h:8101:a", "h:a:", ":a:d", "h:a:d:5", "h:0:a:d",
                                 "[::1:a:d", "fd00::1:a:d", "h:a b:d", "h:a:d\r"}) {
    EXPECT_THAT(changed({}, {}, {text}), HasSubstr(":RACK:DATACENTER")) << text;
  }
  EXPECT_THAT(changed({"h:a:d"}, {}, {"h:b:d"}), HasSubstr("has this address already"));
  EXPECT_THAT(changed({"h:1:a:d", "h:2:b:d"}, {"h"}, {}), HasSubstr("no node 'h'"));
}

TEST(NodePlan, DividesEachNewRackEqually) {
  EXPECT_EQ(changed({}, {}, {"h:1:a:d", "i:1:a:e", "j:1:a:d", "k:1:a:d"}),
            "h:1:a:d:0 i:1:a:e:0 j:1:a:d:1431655765 k:1:a:d:2863311530");
}

TEST(NodePlan, HalvesTheWidestRangeOfAnExistingRack) {
  EXPECT_EQ(changed({"h:1:a:d"}, {}, {"i:1:a:d", "j:1:a:d", "k:1:a:d"}),
            "h:1:a:d:0 i:1:a:d:2147483648 j:1:a:d:1073741824 k:1:a:d:3221225472");
  EXPECT_THAT(changed({"h:1:a:d:3221225472"}, {}, {"i:a:d"}), EndsWith(":1073741824"));
  EXPECT_THAT(changed({"h:1:a:d:2147483648"}, {}, {"i:a:d"}), EndsWith(":0"));
}

TEST(NodePlan, StaysWithinThePlacesOfANarrowHash) {
  EXPECT_THAT(changed({"h:1:a:d:4294967295"}, {}, {"i:a:d"}, ring::KeyHash::Crc32),
              EndsWith(":16383"));
}

TEST(NodePlan, GivesAReplacementTheTokensOfItsPredecessor) {
  EXPECT_EQ(changed({"h:1:a:d:5", "i:1:a:d:7,9"}, {"i"}, {"j:1:b:d", "k:1:a:d"}),
            "h:1:a:d:5 j:1:b:d:0 k:1:a:d:7,9");
}

}  // namespace
}  // namespace kvferry::cli::node_plan_test
