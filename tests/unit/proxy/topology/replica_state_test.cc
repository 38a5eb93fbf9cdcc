#include "proxy/topology/replica_state.h"

#include <gtest/gtest.h>

namespace kvferry::topology::replica_state_test {
namespace {

base::SteadyTime at(int seconds) {
  return base::SteadyTime(base::Seconds(10'000 + seconds));
}

constexpr std::string_view kLinkDown = "its link to the primary is down";

ReplicationState state(std::uint64_t offset, const char* history = "h") {
  return {.role = Role::Replica,
          .is_link_up = true,
          .has_data = true,
          .history = history,
          .offset = offset};
}

ReplicationState unlinked(std::uint64_t offset) {
  ReplicationState replica = state(offset);
  replica.is_link_up = false;
  return replica;
}

/// Judges a replica by a single answer.
std::string_view replica_problem(const ReplicationState& replica, base::SteadyTime time,
                                 const OffsetHistory& primary, const backend::ReadOptions& reads) {
  ReplicaRecord record;
  record.add(replica, time, time);
  return record.problem({.offsets = primary}, reads);
}

TEST(ReplicaState, LagInBytesIsMeasuredAgainstTheSamePoll) {
  backend::ReadOptions reads;
  reads.max_lag_bytes = 100;
  OffsetHistory primary;
  EXPECT_NE(replica_problem(state(900), at(0), primary, reads), "");
  primary.add(at(0), state(1000), at(-9));
  primary.add(at(1), state(9000), at(-9));
  EXPECT_EQ(replica_problem(state(900), at(0), primary, reads), "");
  EXPECT_EQ(replica_problem(state(1200), at(0), primary, reads), "");
  EXPECT_EQ(replica_problem(state(899), at(0), primary, reads), "its lag exceeds max_lag");
  EXPECT_EQ(replica_problem(state(900, "other"), at(0), primary, reads),
            "it replicates another primary");
}

TEST(ReplicaState, LagInTimeStartsWhenThePrimaryMovesAhead) {
  backend::ReadOptions reads;
  reads.max_lag_time = base::Seconds(5);
  OffsetHistory primary;
  primary.add(at(0), state(10), at(0));
  primary.add(at(60), state(20), at(50));
  EXPECT_EQ(replica_problem(state(10), at(64), primary, reads), "");
  EXPECT_EQ(replica_problem(state(10), at(65), primary, reads), "its lag exceeds max_lag");
  EXPECT_EQ(replica_problem(state(20), at(999), primary, reads), "");
}

TEST(ReplicaState, ALongHistoryStaysRoughlyRight) {
  OffsetHistory primary;
  for (int second = 0; second <= 7200; ++second) {
    primary.add(at(second), state(static_cast<std::uint64_t>(second)), at(second - 3610));
  }
  EXPECT_EQ(primary.offset_at(at(7200)), 7200U);
  EXPECT_LE(primary.offset_at(at(3600)), 3600U);
  EXPECT_GT(primary.offset_at(at(3600)), 3450U);
  primary.add(at(7201), state(1, "restarted"), at(0));
  EXPECT_EQ(primary.offset_at(at(7200)), 0U);
}

TEST(ReplicaState, RoleAndLinkCountWithoutALimit) {
  ReplicationState replica = state(0);
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), "");
  replica.is_link_up = replica.has_data = false;
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), kLinkDown);
  replica.is_loading = true;
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), "it is loading");
  replica.role = Role::Primary;
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), "it is not a replica");
}

TEST(ReplicaState, AReplicaServesWithoutItsLinkUntilThePrimaryProvesToBeAlive) {
  PrimaryRecord primary;
  ReplicaRecord replica;
  replica.add(state(10), at(0), at(0));
  replica.add(unlinked(10), at(1), at(2));
  EXPECT_TRUE(replica.is_in_doubt(primary));
  primary.alive_at = at(1);  // The primary may have died after this question.
  replica.compare(primary);
  EXPECT_EQ(replica.problem(primary, {}), "");

  primary.alive_at = at(2);
  replica.compare(primary);
  replica.add(unlinked(10), at(3), at(3));
  EXPECT_EQ(replica.problem({}, {}), kLinkDown) << "it has missed writes, whatever happens next";
  EXPECT_FALSE(replica.is_in_doubt(primary));

  replica.add(state(20), at(4), at(4));
  replica.add(unlinked(20), at(5), at(5));
  replica.compare(primary);
  EXPECT_EQ(replica.problem(primary, {}), "");
}

TEST(ReplicaState, AReplicaThatLosesItsOffsetStopsServing) {
  ReplicaRecord replica;
  replica.add(unlinked(500), at(0), at(0));
  EXPECT_EQ(replica.problem({}, {}), "");
  replica.add(unlinked(1), at(1), at(1));
  EXPECT_EQ(replica.problem({}, {}), kLinkDown);
}

TEST(ReplicaState, TheTimeWithoutALinkCountsAsLag) {
  backend::ReadOptions reads;
  reads.max_lag_time = base::Seconds(5);
  PrimaryRecord primary;
  primary.offsets.add(at(0), state(10), at(0));
  ReplicaRecord replica;
  for (const int second : {1, 6}) {
    replica.add(unlinked(10), at(second), at(second));
    EXPECT_EQ(replica.problem(primary, reads), "");
  }
  replica.add(unlinked(10), at(7), at(7));
  EXPECT_EQ(replica.problem(primary, reads), "its lag exceeds max_lag");
}

TEST(ReplicaState, AnotherReplicationIdCountsOnceThePrimaryHasBeenAskedAgain) {
  PrimaryRecord primary;
  primary.offsets.add(at(0), state(10), at(0));
  primary.alive_at = at(0);
  ReplicaRecord replica;
  replica.add(state(10), at(1), at(1));
  EXPECT_FALSE(replica.is_in_doubt(primary));
  replica.add(state(10, "other"), at(2), at(2));
  EXPECT_TRUE(replica.is_in_doubt(primary));
  EXPECT_EQ(replica.problem(primary, {}), "");
  primary.alive_at = at(2);
  EXPECT_EQ(replica.problem(primary, {}), "it replicates another primary");
}

}  // namespace
}  // namespace kvferry::topology::replica_state_test
