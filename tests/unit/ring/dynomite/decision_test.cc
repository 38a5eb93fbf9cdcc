#include "ring/dynomite/decision.h"

#include <gtest/gtest.h>

namespace kvferry::ring::decision_test {
namespace {

std::shared_ptr<const Ring> ring_of(const std::vector<std::string>& names) {
  std::vector<RingNode> nodes;
  for (const std::string& name : names) {
    nodes.push_back(
        {.datacenter = "dc", .rack = name, .tokens = {*parse_token("0")}, .name = name});
  }
  return Ring::make({}, nodes).value();
}

/// A write that two copies answer differently, and the third one misses.
class DecisionTest : public ::testing::Test {
 protected:
  DecisionTest() {
    quorum_.begin({.level = Consistency::DcQuorum, .is_write = true}, replicas_);
    while (quorum_.next_ask()) {
    }
    quorum_.on_reply(0, Quorum::Word::Value, ":1\r\n");
    quorum_.on_reply(1, Quorum::Word::Value, ":2\r\n");
  }

  std::vector<Replica> replicas_{{.node = 0}, {.node = 1}, {.node = 2, .failure = Failure::Down}};
  Quorum quorum_;
  RequestSpan span_{.command = "incr"};
  Decision decision_{.span = span_, .quorum = quorum_, .replicas = replicas_};
};

TEST_F(DecisionTest, NamesTheRuleAndWhatEachCopyHasDone) {
  EXPECT_EQ(describe_votes(decision_, *ring_of({"a", "b", "c"})), "a=winner,b=divergent,c=down");
  EXPECT_EQ(name_of(quorum_.answer()->rule), "first_reply");
}

TEST_F(DecisionTest, MissedWritesOfWorkersAddUp) {
  MissedWrites sum;
  for (const int second : {5, 3, 4}) {
    MissedWrites worker;
    span_.started = base::SteadyTime(base::Seconds(second));
    worker.add(decision_, *ring_of({"a", "b", "c"}));
    sum.add(worker);
  }
  ASSERT_EQ(sum.nodes().size(), 1U);
  const MissedWrites::OfNode& missed = sum.nodes().at("c");
  EXPECT_EQ(missed.counts.at({.command = "incr", .reason = "down"}), 3U);
  EXPECT_EQ(missed.first, base::SteadyTime(base::Seconds(3)));
  EXPECT_EQ(missed.last, base::SteadyTime(base::Seconds(5)));
}

TEST_F(DecisionTest, NodesBeyondTheLimitAreCountedTogether) {
  MissedWrites missed;
  for (std::size_t number = 0; number < kMissingNodesMax + 2; ++number) {
    missed.add(decision_, *ring_of({"a", "b", std::to_string(number)}));
  }
  EXPECT_EQ(missed.nodes().size(), kMissingNodesMax + 1);
  EXPECT_EQ(missed.nodes().find(kOtherNodes)->second.counts.begin()->second, 2U);
}

}  // namespace
}  // namespace kvferry::ring::decision_test
