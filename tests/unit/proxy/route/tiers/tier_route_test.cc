#include "proxy/route/tiers/tier_route.h"

#include "proxy/route/tiers/fill_gate.h"
#include "tests/unit/proxy/route/native_rig.h"

namespace kvferry::route::tier_route_test {
namespace {

constexpr std::uint64_t kOtherClient = 2;
constexpr std::string_view kOldItem = "VA 3 f7 t50\r\nold\r\n";

/// Child a is the front, and b is the back. Two routes stand for two workers.
class Tiers : public NativeRouteTest {
 protected:
  TierRoute make(RouteKind kind, std::uint32_t ttl_max = 0) {
    RouteSpec spec;
    spec.kind = kind;
    spec.fill.ttl_max = ttl_max;
    return {setup({{&a_}, {&b_}}), spec, false};
  }

  test::Outcome& miss_in_front(TierRoute& route) {
    test::Outcome& outcome = send(route, "get k\r\n");
    EXPECT_EQ(a_.take(), once("get k\r\n"));
    a_.answer("END\r\n");
    EXPECT_EQ(b_.take(), once("mg k v f t\r\n"));
    return outcome;
  }
};

TEST_F(Tiers, AReadThatAWriteOverlapsFillsNothing) {
  TierRoute reader = make(RouteKind::Levels);
  TierRoute writer = make(RouteKind::Levels);
  const test::Outcome& read = miss_in_front(reader);
  const test::Outcome& write = client_.send(writer, "delete k\r\n", kOtherClient);
  b_.answer(kOldItem);
  EXPECT_EQ(read.bytes, "VALUE k 7 3\r\nold\r\nEND\r\n");
  b_.answer("DELETED\r\n");
  EXPECT_EQ(a_.take(), once("delete k\r\n"));
  EXPECT_FALSE(write.is_done);
  a_.answer("NOT_FOUND\r\n");
  EXPECT_EQ(write.bytes, "DELETED\r\n");
}

TEST_F(Tiers, AWriteWaitsForAFillInFlight) {
  TierRoute reader = make(RouteKind::Levels);
  TierRoute writer = make(RouteKind::Levels);
  miss_in_front(reader);
  b_.answer(kOldItem);
  EXPECT_EQ(a_.take(), once("add k 7 50 3\r\nold\r\n"));
  const test::Outcome& write = client_.send(writer, "delete k\r\n", kOtherClient);
  EXPECT_TRUE(b_.received.empty());
  a_.answer("STORED\r\n");
  a_.answer_at_once = b_.answer_at_once = "DELETED\r\n";
  EXPECT_TRUE(rig_.run_until([&] { return write.is_done; }));
  EXPECT_EQ(a_.take(), once("delete k\r\n"));
}

TEST_F(Tiers, AKeyThatMovesDuringAReadIsNoMiss) {
  TierRoute route = make(RouteKind::WarmUp);
  const test::Outcome& read = miss_in_front(route);
  client_.send(route, "set k 0 0 1\r\nx\r\n", kOtherClient);
  a_.answer("STORED\r\n");
  b_.answer("EN\r\n");
  b_.answer("DELETED\r\n");
  a_.answer("VALUE k 0 1\r\nx\r\nEND\r\n");
  EXPECT_EQ(read.bytes, "VALUE k 0 1\r\nx\r\nEND\r\n");
}

TEST_F(Tiers, AnItemInItsLastSecondIsNotCopied) {
  TierRoute route = make(RouteKind::WarmUp);
  miss_in_front(route);
  b_.answer("VA 1 f0 t0\r\nx\r\n");
  EXPECT_TRUE(a_.received.empty());
}

TEST_F(Tiers, AServerWithoutMetaCommandsFillsWithTheLimit) {
  TierRoute route = make(RouteKind::WarmUp, 9);
  const test::Outcome& read = miss_in_front(route);
  b_.answer("ERROR\r\n");
  b_.answer("VALUE k 5 1\r\nx\r\nEND\r\n");
  EXPECT_EQ(read.bytes, "VALUE k 5 1\r\nx\r\nEND\r\n");
  EXPECT_EQ(a_.take(), once("add k 5 9 1\r\nx\r\n"));
  a_.answer("STORED\r\n");
}

TEST_F(Tiers, ALongQueueForOneKeyDoesNotGrowTheStack) {
  TierRoute route = make(RouteKind::Levels);
  const test::Outcome* last = nullptr;
  for (int i = 0; i < 20000; ++i) {
    last = &send_in_order(route, "md k\r\n");
  }
  EXPECT_EQ(b_.take().size(), 1U);
  a_.answer_at_once = "DELETED\r\n";
  b_.answer_at_once = "HD\r\n";
  b_.answer("HD\r\n");
  order_.send_due();
  EXPECT_EQ(last->bytes, "HD\r\n");
}

TEST_F(Tiers, AKeyThatBothChildrenShareIsNeitherCopiedNorDeleted) {
  for (const RouteKind kind : {RouteKind::WarmUp, RouteKind::Levels}) {
    RouteSpec spec;
    spec.kind = kind;
    TierRoute route(setup({{&a_}, {&a_}}), spec, false);
    a_.answer_at_once = "2\r\n";
    EXPECT_EQ(send(route, "incr k 1\r\n").bytes, "2\r\n");
    EXPECT_EQ(a_.take(), once("incr k 1\r\n"));
  }
}

TEST_F(Tiers, AMoveDeletesItsKeyOnlyOnceTheCopyIsStored) {
  RouteSpec spec;
  spec.kind = RouteKind::WarmUp;
  spec.fill.moves = true;
  TierRoute route(setup({{&a_}, {&b_}}), spec, false);
  const test::Outcome& failed = client_.send(route, "mg k\r\n", route.mover_client());
  b_.answer(kOldItem);
  a_.answer("SERVER_ERROR out of memory\r\n");
  EXPECT_TRUE(failed.bytes.starts_with("SERVER_ERROR the resize cannot copy the key"));
  EXPECT_EQ(b_.take(), once("mg k v f t\r\n"));

  const test::Outcome& moved = client_.send(route, "mg k\r\n", route.mover_client());
  EXPECT_EQ(b_.take(), once("mg k v f t\r\n"));
  b_.answer(kOldItem);
  a_.answer("STORED\r\n");
  a_.answer("HD\r\n");
  EXPECT_EQ(b_.take(), once("delete k\r\n"));
  b_.answer("DELETED\r\n");
  EXPECT_EQ(moved.bytes, "HD\r\n");
}

TEST(FillGateTest, AWriteBlocksOnlyItsOwnKeyAndTier) {
  FillGate write(0x1'0000'0002, 0);
  FillGate same = write;
  same.observe();
  write.begin_write();
  for (FillGate other : {FillGate(0x3'0000'0002, 0), FillGate(0x1'0000'0002, 1)}) {
    other.observe();
    EXPECT_TRUE(other.try_begin_fill());
    EXPECT_FALSE(write.is_filling());
    other.end_fill();
  }
  write.end_write();
  EXPECT_FALSE(same.try_begin_fill());
}

}  // namespace
}  // namespace kvferry::route::tier_route_test
