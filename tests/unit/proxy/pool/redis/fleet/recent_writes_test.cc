#include "proxy/pool/redis/fleet/recent_writes.h"

#include <gtest/gtest.h>

namespace kvferry::pool::recent_writes_test {
namespace {

using base::Millis;

const base::SteadyTime kNow = base::SteadyTime() + base::Seconds(1000);
constexpr Millis kWindow{100};

RecentWrites table() {
  RecentWrites writes;
  writes.set_window(kWindow);
  return writes;
}

TEST(RecentWrites, TheWindowBeginsWithTheReply) {
  RecentWrites writes = table();
  EXPECT_FALSE(writes.covers(1, 0, kNow));
  const RecentWrites::Ticket ticket = writes.begin(1, 0);
  const base::SteadyTime answered = kNow + 10 * kWindow;
  EXPECT_TRUE(writes.covers(1, 0, answered));
  writes.end(ticket, answered);
  EXPECT_TRUE(writes.covers(1, 0, answered + kWindow - Millis(1)));
  EXPECT_FALSE(writes.covers(1, 0, answered + kWindow));
}

TEST(RecentWrites, AWriteCountsForItsClientAndShard) {
  RecentWrites writes = table();
  writes.end(writes.begin(1, 0), kNow);
  EXPECT_FALSE(writes.covers(1, 1, kNow));
  EXPECT_FALSE(writes.covers(2, 0, kNow));
  writes.end(writes.begin(2, RecentWrites::kAllShards), kNow);
  EXPECT_TRUE(writes.covers(2, 1000, kNow));
}

TEST(RecentWrites, ManyClientsNeverDisplaceAWrite) {
  RecentWrites writes = table();
  const RecentWrites::Ticket ticket = writes.begin(0, 3);
  for (std::uint64_t client = 1; client < 100'000; ++client) {
    writes.end(writes.begin(client, 3), kNow);
  }
  EXPECT_TRUE(writes.covers(0, 3, kNow + 10 * kWindow));
  writes.end(ticket, kNow);
}

TEST(RecentWrites, AfterAMoveEarlierWritesCountForAllShards) {
  RecentWrites writes = table();
  const RecentWrites::Ticket ticket = writes.begin(1, 0);
  writes.note_move(kNow);
  const base::SteadyTime answered = kNow + 10 * kWindow;
  EXPECT_TRUE(writes.covers(1, 5, answered));
  writes.end(ticket, answered);
  EXPECT_TRUE(writes.covers(1, 5, answered));
  writes.end(writes.begin(1, 0), answered + kWindow);
  EXPECT_FALSE(writes.covers(1, 5, answered + kWindow));
}

}  // namespace
}  // namespace kvferry::pool::recent_writes_test
