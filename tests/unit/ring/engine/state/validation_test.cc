#include "ring/engine/state/validation.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::validation_test {
namespace {

TEST(Validation, KeysMustBePresentAndDistinct) {
  EXPECT_TRUE(is_valid(Prepare{.keys = {"a", "b"}}, kSegmentBits));
  EXPECT_FALSE(is_valid(Prepare{.keys = {"a", "b", "a"}}, kSegmentBits));
  EXPECT_FALSE(is_valid(Prepare{}, kSegmentBits));
}

TEST(Validation, TheListsOfAnAcceptMustMatch) {
  const Accept valid{.version = {.stamp = Stamp::at(1)},
                     .keys = {"a"},
                     .before = {KeyState{}},
                     .expiry = {kPersistent},
                     .commands = {"command"},
                     .reply_hashes = {0}};
  EXPECT_TRUE(is_valid(valid, kSegmentBits));
  const auto is_valid_without = [&](auto list) {
    Accept accept = valid;
    (accept.*list).clear();
    return is_valid(accept, kSegmentBits);
  };
  EXPECT_FALSE(is_valid_without(&Accept::before));
  EXPECT_FALSE(is_valid_without(&Accept::expiry));
  EXPECT_FALSE(is_valid_without(&Accept::commands));
  EXPECT_FALSE(is_valid_without(&Accept::reply_hashes));
}

TEST(Validation, TreeNodesAndSegmentsMustExist) {
  EXPECT_TRUE(is_valid(Digests{.depth = 1, .nodes = {15}}, 8));
  EXPECT_FALSE(is_valid(Digests{.depth = 1, .nodes = {16}}, 8));
  EXPECT_FALSE(is_valid(Digests{.depth = 2, .nodes = {0}}, 8));
  EXPECT_TRUE(is_valid(List{.segments = {255}}, 8));
  EXPECT_FALSE(is_valid(List{.segments = {256}}, 8));
}

TEST(Validation, ARepairBatchHasALimit) {
  Fetch fetch{.wanted = std::vector<Record>(kRepairBatchMax)};
  EXPECT_TRUE(is_valid(fetch, kSegmentBits));
  fetch.wanted.emplace_back();
  EXPECT_FALSE(is_valid(fetch, kSegmentBits));
}

}  // namespace
}  // namespace kvferry::convergence::validation_test
