#include "ring/topology/ring_changes.h"

#include <cmath>

#include <gtest/gtest.h>

#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::ring_changes_test {
namespace {

RingNode node(std::string rack, std::string_view token, std::string name) {
  return {.datacenter = "dc",
          .rack = std::move(rack),
          .tokens = {*parse_token(token)},
          .name = std::move(name)};
}

std::string text_of(const std::vector<RingMove>& moves) {
  std::string text;
  for (const RingMove& move : moves) {
    text += move.rack + ":" + move.from + ">" + move.to + " " +
            std::to_string(std::lround(move.share * 1000)) + "\n";
  }
  return text;
}

const std::vector<RingNode> kPair = {node("a", "0", "a1"), node("a", "2147483648", "a2"),
                                     node("b", "0", "b1")};

TEST(RingChanges, TellWhatANewNodeTakes) {
  std::vector<RingNode> nodes = kPair;
  nodes.push_back(node("a", "1073741824", "a3"));
  EXPECT_EQ(text_of(find_moves(*make_ring({}, kPair), *make_ring({}, nodes))), "a:a2>a3 250\n");
  EXPECT_EQ(text_of(find_moves(*make_ring({}, nodes), *make_ring({}, kPair))), "a:a3>a2 250\n");
}

TEST(RingChanges, TellWhatARackTakes) {
  std::vector<RingNode> nodes = kPair;
  nodes.push_back(node("c", "0", "c1"));
  EXPECT_EQ(text_of(find_moves(*make_ring({}, kPair), *make_ring({}, nodes))), "c:>c1 1000\n");
  EXPECT_EQ(text_of(find_moves(*make_ring({}, nodes), *make_ring({}, kPair))), "c:c1> 1000\n");
}

TEST(RingChanges, AreNoneBetweenEqualRings) {
  EXPECT_TRUE(find_moves(*make_ring({}, kPair), *make_ring({}, kPair)).empty());
}

}  // namespace
}  // namespace kvferry::ring::ring_changes_test
