#include "ring/gossip/gossip.h"

#include <map>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/ring/gossip/membership_rig.h"

namespace kvferry::ring::gossip_test {
namespace {

constexpr std::size_t kPayloadBytesMax = 16'384 - 64;

/// "h1" to "h<count>", all alive at `seconds`.
void hear_of(Membership& members, std::uint32_t count, std::int64_t seconds) {
  std::vector<std::string> hosts;
  hosts.reserve(count);
  std::vector<dnode::GossipRecord> records;
  for (std::uint32_t i = 1; i <= count; ++i) {
    hosts.push_back("h" + std::to_string(i));
    records.push_back(record(i, seconds, NodeState::Normal, hosts.back()));
  }
  members.merge(records, at(seconds));
}

TEST(Gossip, TellsAllItKnowsToOneNodeARound) {
  Membership members(node("a", {token(0)}), {}, at(0));
  Gossip gossip(members, kPayloadBytesMax);
  std::mt19937_64 random(1);
  std::map<std::string, int> told;
  for (int second = 1; second <= 1000; ++second) {
    hear_of(members, 4, second);
    const GossipRound round = gossip.on_round(at(second), random());
    ASSERT_EQ(round.targets.size(), 1U);
    EXPECT_EQ(round.targets[0].port, 8101);
    ASSERT_EQ(round.payloads.size(), 1U);
    const dnode::GossipUpdate update = dnode::parse_gossip(round.payloads[0]);
    EXPECT_EQ(update.records.size(), 5U);
    EXPECT_EQ(update.records[0].host, "a");
    ++told[round.targets[0].host];
  }
  ASSERT_EQ(told.size(), 4U);
  for (const auto& [host, count] : told) {
    EXPECT_NEAR(count, 250, 70) << host;
  }
}

TEST(Gossip, AnnouncesItselfToAllWhileItJoins) {
  Membership members(node("a", {token(0)}), {}, at(0));
  members.merge_seeds(*parse_seed_list("b:8101:r1:d1:5|c:8102:r1:d2:5"), at(0));
  Gossip gossip(members, kPayloadBytesMax);
  const GossipRound round = gossip.on_round(at(1), 0);
  EXPECT_EQ(round.targets, (std::vector<GossipAddress>{{"b", 8101, true}, {"c", 8102, false}}));
  EXPECT_EQ(round.payloads, std::vector<std::string>{"d1$r1$0,1800000001,7,a"});
}

TEST(Gossip, AnswersANodeThatHasJustJoined) {
  Membership members(node("a", {token(0)}), {}, at(0));
  hear_of(members, 200, 1);
  Gossip gossip(members, kPayloadBytesMax);
  EXPECT_EQ(gossip.on_payload("d1$r2$7,1800000001,7,new", at(1)), 0U);
  EXPECT_EQ(gossip.on_round(at(2), 12345).targets.at(0).host, "new");
  EXPECT_NE(gossip.on_round(at(3), 12345).targets.at(0).host, "new");
}

TEST(Gossip, TellsANodeThatAnotherHasTakenItsToken) {
  Membership members(node("a", {token(0)}), {}, at(0));
  hear_of(members, 1, 1);
  Gossip gossip(members, kPayloadBytesMax);
  gossip.on_payload("d1$r1$1,1800000002,4,new", at(2));
  EXPECT_EQ(gossip.on_round(at(2), 0).targets,
            (std::vector<GossipAddress>{{"h1", 8101, true}, {"new", 8101, true}}));
}

TEST(Gossip, TalksToANodeThatClaimsTheSameToken) {
  Membership members(node("a", {token(0)}), {}, at(0));
  Gossip gossip(members, kPayloadBytesMax);
  for (int second = 1; second <= kJoiningRoundsMax; ++second) {
    gossip.on_round(at(second), 0);
  }
  hear(members, {record(0, 10, NodeState::Normal, "rival")}, 10);
  EXPECT_EQ(gossip.on_round(at(11), 0).targets.at(0).host, "rival");
}

TEST(Gossip, TalksToNodesThatSeemDownNowAndThen) {
  Membership members(node("a", {token(0)}), {}, at(0));
  Gossip gossip(members, kPayloadBytesMax);
  std::mt19937_64 random(1);
  hear_of(members, 9, 1);
  int told_down = 0;
  for (int second = 100; second < 1100; ++second) {
    std::vector<dnode::GossipRecord> alive;
    for (std::uint32_t i = 1; i <= 6; ++i) {
      alive.push_back(record(i, second, NodeState::Normal, "b"));
    }
    members.merge(alive, at(second));
    const GossipRound round = gossip.on_round(at(second), random());
    ASSERT_LE(round.targets.size(), 2U);
    told_down += round.targets.size() == 2 ? 1 : 0;
  }
  EXPECT_GT(told_down, 500);  // One is alive and three are down: each round, almost.
}

TEST(Gossip, SaysGoodbyeToAFew) {
  Membership members(node("a", {token(0)}), {}, at(0));
  Gossip gossip(members, kPayloadBytesMax);
  hear_of(members, 50, 1);
  members.on_round(at(1));
  members.set_state(NodeState::Down, at(1));
  const GossipRound round = gossip.on_round(at(2), 0x9E3779B97F4A7C15U);
  EXPECT_GE(round.targets.size(), 2U);
  EXPECT_LE(round.targets.size(), 3U);
  ASSERT_EQ(round.payloads.size(), 1U);
  EXPECT_EQ(dnode::parse_gossip(round.payloads[0]).records.at(0).state, NodeState::Down);
  EXPECT_EQ(members.state(), NodeState::Down);
}

TEST(Gossip, SaysNothingWhenItIsSwitchedOffButListens) {
  Membership members(node("a", {token(0)}), {.is_gossiping = false}, at(0));
  Gossip gossip(members, kPayloadBytesMax);
  EXPECT_EQ(gossip.on_payload("d1$r1$7,1800000001,4,b", at(1)), 0U);
  EXPECT_EQ(members.snapshot()->members.size(), 2U);
  EXPECT_TRUE(gossip.on_round(at(2), 0).targets.empty());
}

TEST(Gossip, CutsLargeTablesIntoPayloads) {
  Membership members(node("a", {token(0)}), {}, at(0));
  Gossip gossip(members, 512);
  hear_of(members, 100, 1);
  const GossipRound round = gossip.on_round(at(1), 0);
  std::size_t records = 0;
  for (const std::string& payload : round.payloads) {
    EXPECT_LE(payload.size(), 512U);
    records += dnode::parse_gossip(payload).records.size();
  }
  EXPECT_EQ(records, 101U);
}

TEST(Gossip, BearsEmptyDamagedAndForeignPayloads) {
  Membership members(node("a", {token(0)}), {}, at(0));
  Gossip gossip(members, kPayloadBytesMax);
  members.merge_seeds(*parse_seed_list("127.85.0.9:8101:r1:d1:5"), at(0));
  EXPECT_EQ(gossip.on_payload("", at(1)), 0U);
  EXPECT_EQ(gossip.on_payload("$$8000,1796061640,4,127.85.0.8", at(1)), 1U);
  EXPECT_EQ(gossip.on_payload("a,b,c,d|dc$rack|x", at(1)), 3U);
  members.on_round(at(1));
  EXPECT_EQ(members.state(), NodeState::Joining);  // None of it was news of anybody.
  EXPECT_FALSE(member_at(*members.snapshot(), "127.85.0.9").is_alive);
  EXPECT_EQ(gossip.on_payload("127.85.0.9:8101", at(1)), 0U);  // A node in Rust says that it lives.
  EXPECT_TRUE(member_at(*members.snapshot(), "127.85.0.9").is_alive);
}

TEST(GossipRoundsMax, GrowsWithTheLogarithmOfTheRing) {
  EXPECT_EQ(gossip_rounds_max(0), gossip_rounds_max(2));
  EXPECT_LT(gossip_rounds_max(60), 30);
  EXPECT_LT(gossip_rounds_max(1000), 45);
}

}  // namespace
}  // namespace kvferry::ring::gossip_test
