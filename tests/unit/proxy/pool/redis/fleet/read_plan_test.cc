#include "proxy/pool/redis/fleet/read_plan.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::pool::read_plan_test {
namespace {

using backend::ReadPolicy;

/// Server 0 is the primary. It shares our zone with server 1, and server 2 is elsewhere.
PoolSnapshot one_shard() {
  PoolSnapshot snapshot;
  for (const char* const zone : {"here", "here", "there"}) {
    snapshot.options.servers.emplace_back().zone = zone;
  }
  snapshot.options.reads.zone = "here";
  snapshot.shards.push_back({.name = "shard", .replicas = {1, 2}});
  return snapshot;
}

/// Returns the servers by falling rank, with a blank between two ranks.
std::string ranks_of(const PoolSnapshot& snapshot, ReadPolicy policy) {
  const ReadPlan plan(snapshot, policy);
  std::string text;
  std::string equals;
  std::uint32_t rank = 0;
  const auto flush = [&] {
    std::ranges::sort(equals);
    text += (text.empty() ? "" : " ") + equals;
    equals.clear();
  };
  for (const ReadCandidate& candidate : plan.of_shard(0)) {
    if (candidate.rank != rank) {
      flush();
    }
    rank = candidate.rank;
    equals += std::to_string(candidate.server);
    EXPECT_EQ(candidate.is_remote, snapshot.options.servers[candidate.server].zone == "there");
  }
  flush();
  return text;
}

TEST(ReadPlan, EachPolicyHasItsOrder) {
  PoolSnapshot snapshot = one_shard();
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::Primary), "0");
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::PreferPrimary), "0 12");
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::Replica), "12");
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::PreferReplica), "12 0");
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::Any), "012");
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::Zone), "1 2 0");
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::ZoneAny), "1 0 2");
  snapshot.options.servers[0].zone = "there";
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::ZoneAny), "1 2 0");
}

TEST(ReadPlan, APriorityIsThatOfTheRoleTimesThatOfTheZone) {
  PoolSnapshot snapshot = one_shard();
  snapshot.options.reads.priorities = {.primary = 40, .replica = 60, .zones = {{"there", 50}}};
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::Priority), "1 0 2");
  snapshot.options.reads.priorities = {.primary = 0, .replica = 60, .zones = {{"there", 0}}};
  EXPECT_EQ(ranks_of(snapshot, ReadPolicy::Priority), "1");
}

constexpr std::array<ReadCandidate, 4> kThreeAndOne = {{{.server = 0, .rank = 2},
                                                        {.server = 1, .rank = 2},
                                                        {.server = 2, .rank = 2},
                                                        {.server = 3, .rank = 1}}};

/// Counts 3000 choices by server. A negative load marks a server that is down.
std::array<int, 4> choices(const std::array<int, 4>& loads) {
  std::uint64_t random_state = 1;
  std::array<int, 4> counts{};
  for (int i = 0; i < 3000; ++i) {
    const ReadCandidate* const chosen = choose_candidate(
        kThreeAndOne, random_state, [&](const auto& each) { return loads.at(each.server) >= 0; },
        [&](const auto& each) { return loads.at(each.server); });
    if (chosen != nullptr) {
      ++counts.at(chosen->server);
    }
  }
  return counts;
}

TEST(ReadPlan, EqualServersShareTheReads) {
  const std::array<int, 4> counts = choices({0, 0, 0, 0});
  for (std::size_t server = 0; server < 3; ++server) {
    EXPECT_NEAR(counts.at(server), 1000, 150);
  }
  EXPECT_EQ(counts[3], 0);
}

TEST(ReadPlan, TheBusiestServerAndThoseThatAreDownAreSkipped) {
  EXPECT_EQ(choices({1, 9, 2, 0})[1], 0);
  EXPECT_EQ(choices({-1, 9, -1, 0})[1], 3000);
  EXPECT_EQ(choices({-1, -1, -1, 0})[3], 3000);
  EXPECT_EQ(choices({-1, -1, -1, -1}), (std::array<int, 4>{}));
}

}  // namespace
}  // namespace kvferry::pool::read_plan_test
