#include "ring/node/availability.h"

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::ring::availability_test {
namespace {

using convergence::Condition;

constexpr std::uint16_t kPort = 8101;

PeerSet peers(const std::vector<std::string>& hosts) {
  PeerSet set;
  for (const std::string& host : hosts) {
    set.emplace(host, kPort);
  }
  return set;
}

/// A host's first letter is its rack. The racks from x on are in the datacenter west.
NodePlan plan_of(const std::vector<std::string>& hosts, std::uint32_t self, Consistency level) {
  NodePlan plan;
  std::vector<RingNode> nodes;
  for (const std::string& host : hosts) {
    const auto token = static_cast<std::uint32_t>((nodes.size() + 1) * 1000);
    nodes.push_back({.datacenter = host < "x" ? "east" : "west",
                     .rack = host.substr(0, 1),
                     .tokens = {Token{.magnitude = token}},
                     .name = host});
    plan.places.push_back({.host = host, .port = kPort});
    Seed& seed = plan.config.seeds.emplace_back();
    seed.host = host;
    seed.port = kPort;
  }
  plan.config.datacenter = nodes[self].datacenter;
  plan.config.peer_listen = {.host = hosts[self], .port = kPort};
  plan.whole = {.ring = Ring::make({}, nodes).value(), .self = self};
  plan.levels.read = plan.levels.write = level;
  return plan;
}

std::tuple<std::string_view, int, int> summary(const NodePlan& plan,
                                               const convergence::Report* report,
                                               const std::vector<std::string>& reachable) {
  const Availability result = availability_of(plan, report, peers(reachable), {});
  return {result.why_unready, result.spare_for_reads, result.spare_for_writes};
}

TEST(RingAvailability, FollowsTheReachableMajority) {
  const NodePlan plan = plan_of({"a", "b", "c"}, 0, Consistency::DcQuorum);
  EXPECT_EQ(summary(plan, nullptr, {"b", "c"}), std::tuple("", 1, 1));
  EXPECT_EQ(summary(plan, nullptr, {"c"}), std::tuple("", 0, 0));
  EXPECT_EQ(summary(plan, nullptr, {}), std::tuple("no_quorum", -1, -1));
}

TEST(RingAvailability, ANodeWithoutAQuorumServesNothingUnlessSomeLevelNeedsOneReplica) {
  NodePlan plan = plan_of({"a", "b", "c"}, 0, Consistency::DcQuorum);
  const auto alone = [&plan] { return availability_of(plan, nullptr, {}, {}); };
  EXPECT_TRUE(alone().serves_nothing);
  plan.config.bucket_types = {{.name = "local", .replicas_max = 1}};
  EXPECT_FALSE(alone().serves_nothing);
  plan.config.bucket_types = {{.name = "weak", .levels = {.write = Consistency::DcOne}}};
  EXPECT_FALSE(alone().serves_nothing);
  plan.config.bucket_types.clear();
  plan.levels.read = Consistency::DcOne;
  EXPECT_FALSE(alone().serves_nothing);
  EXPECT_FALSE(alone().has_quorum);
}

TEST(RingAvailability, AQuorumForSomeKeysKeepsTheClients) {
  const NodePlan plan = plan_of({"a", "b1", "b2", "c"}, 0, Consistency::DcQuorum);
  const Availability result = availability_of(plan, nullptr, peers({"b1"}), {});
  EXPECT_TRUE(result.has_quorum);
  EXPECT_FALSE(result.has_quorum_for_all_keys);
  EXPECT_FALSE(result.serves_nothing);
}

TEST(RingAvailability, AFencedNodeHasNoQuorumButStillServesReads) {
  const NodePlan plan = plan_of({"a", "b", "c"}, 0, Consistency::DcQuorum);
  const convergence::Report fenced{.condition = Condition::Serving,
                                   .ordering = {.is_fenced = true}};
  const Availability result = availability_of(plan, &fenced, peers({"b", "c"}), {});
  EXPECT_FALSE(result.has_quorum);
  EXPECT_FALSE(result.serves_nothing);
}

TEST(RingAvailability, FailuresThatAllNodesShareLeaveANodeReady) {
  const NodePlan split = plan_of({"a", "b1", "b2", "c"}, 0, Consistency::DcQuorum);
  EXPECT_EQ(summary(split, nullptr, {"b1"}), std::tuple("", -1, -1));
  const NodePlan each = plan_of({"a", "x"}, 0, Consistency::DcEachSafeQuorum);
  EXPECT_EQ(summary(each, nullptr, {}), std::tuple("", -1, -1));
}

TEST(RingAvailability, UnversionedWritesAtDcOneNeedTheOwnRack) {
  NodePlan plan = plan_of({"a1", "a2", "b", "c"}, 0, Consistency::DcOne);
  EXPECT_EQ(summary(plan, nullptr, {"a2", "b", "c"}), std::tuple("", 2, 0));
  EXPECT_EQ(summary(plan, nullptr, {"b", "c"}), std::tuple("", 1, -1));
  plan.levels.fails_over = false;
  EXPECT_EQ(summary(plan, nullptr, {"b", "c"}), std::tuple("", -1, -1));
}

TEST(RingAvailability, ANodeThatRefusesRequestsIsNotReady) {
  NodePlan plan = plan_of({"a", "b", "c"}, 0, Consistency::DcQuorum);
  const convergence::Report undecided{.condition = Condition::Waiting, .refuses_requests = true};
  EXPECT_EQ(summary(plan, &undecided, {"b"}), std::tuple("waiting", -1, -1));
  plan.state = NodeState::Standby;
  EXPECT_EQ(summary(plan, nullptr, {"b", "c"}), std::tuple("STANDBY", 0, 0));
  plan.state = NodeState::Joining;
  plan.knows_members = false;
  EXPECT_EQ(summary(plan, nullptr, {"b", "c"}), std::tuple("JOINING", -1, -1));
}

TEST(RingAvailability, AWaitingNodeNeedsAMajorityAtAnyLevel) {
  const NodePlan plan = plan_of({"a", "b", "c"}, 0, Consistency::DcOne);
  const convergence::Report waiting{.condition = Condition::Waiting};
  EXPECT_EQ(summary(plan, &waiting, {}), std::tuple("no_quorum", 0, 0));
  EXPECT_EQ(summary(plan, &waiting, {"b"}), std::tuple("", 1, 0));
}

TEST(RingAvailability, FullStoresStopWritesButNotReadiness) {
  const NodePlan plan = plan_of({"a", "b", "c"}, 0, Consistency::DcQuorum);
  const std::vector health = {ReplicaHealth::Working, ReplicaHealth::ReadOnly,
                              ReplicaHealth::ReadOnly};
  const convergence::Report report{.condition = Condition::Serving,
                                   .replicas = count_replicas(*plan.whole.ring, health)};
  EXPECT_EQ(summary(plan, &report, {"b", "c"}), std::tuple("", 1, -1));
}

TEST(RingAvailability, UpdatesNeedTheOrderingDatacenter) {
  NodePlan plan = plan_of({"a", "x"}, 1, Consistency::DcQuorum);
  const std::vector health = {ReplicaHealth::Missing, ReplicaHealth::Working};
  const convergence::Report report{.condition = Condition::Serving,
                                   .replicas = count_replicas(*plan.whole.ring, health)};
  const auto spare_with = [&](const std::string& ordering) {
    plan.config.convergence.ordering_datacenter = ordering;
    return availability_of(plan, &report, {}, {}).spare_for_updates;
  };
  EXPECT_EQ(summary(plan, &report, {}), std::tuple("", 0, 0));
  for (const char* failing : {"east", "nowhere", ""}) {
    EXPECT_EQ(spare_with(failing), std::optional(kRequestsFail)) << failing;
  }
  EXPECT_EQ(spare_with("west"), std::optional(0));
  EXPECT_EQ(spare_with("local"), std::optional(0));
}

TEST(RingAvailability, OnlyLaterSeedsWithoutANameAreExcused) {
  const convergence::Report undecided{.condition = Condition::Waiting, .refuses_requests = true};
  const auto is_ready = [&](std::uint32_t self, const std::vector<std::string>& reachable,
                            const std::vector<std::string>& nonexistent) {
    return availability_of(plan_of({"a", "b", "c"}, self, Consistency::DcQuorum), &undecided,
                           peers(reachable), peers(nonexistent))
        .awaits_ordered_start;
  };
  EXPECT_TRUE(is_ready(0, {}, {"b", "c"}));
  EXPECT_TRUE(is_ready(1, {"a"}, {"c"}));
  EXPECT_TRUE(is_ready(0, {}, {"b"}));
  EXPECT_FALSE(is_ready(0, {}, {"c"}));
  EXPECT_FALSE(is_ready(0, {"b", "c"}, {"c"}));
  EXPECT_FALSE(is_ready(1, {}, {"a", "c"}));
  EXPECT_FALSE(is_ready(2, {}, {"a", "b"}));
}

TEST(RingAvailability, ANodeIsNotExcusedWhileTheOthersMayHaveAMajority) {
  const NodePlan plan = plan_of({"a", "b", "c", "d", "e"}, 0, Consistency::DcQuorum);
  EXPECT_FALSE(availability_of(plan, nullptr, {}, peers({"b"})).awaits_ordered_start);
  EXPECT_TRUE(availability_of(plan, nullptr, peers({"e"}), peers({"b"})).awaits_ordered_start);
  EXPECT_TRUE(availability_of(plan, nullptr, {}, peers({"b", "d"})).awaits_ordered_start);
}

}  // namespace
}  // namespace kvferry::ring::availability_test
