#include "topology/replica_state.h"

#include <gtest/gtest.h>

namespace kvferry::topology::replica_state_test {
namespace {

base::SteadyTime at(int seconds) {
  return base::SteadyTime(base::Seconds(10'000 + seconds));
}

ReplicationState state(std::uint64_t offset, const char* history = "h") {
  return {.role = Role::Replica, .is_link_up = true, .history = history, .offset = offset};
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
  replica.is_link_up = false;
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), "its link to the primary is down");
  replica.is_loading = true;
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), "it is loading");
  replica.role = Role::Primary;
  EXPECT_EQ(replica_problem(replica, at(0), {}, {}), "it is not a replica");
}

}  // namespace
}  // namespace kvferry::topology::replica_state_test
