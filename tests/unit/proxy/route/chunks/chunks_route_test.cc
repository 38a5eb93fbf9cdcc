#include "proxy/route/chunks/chunks_route.h"

#include <gtest/gtest.h>

#include "tests/unit/proxy/route/native_rig.h"

namespace kvferry::route::chunks_route_test {
namespace {

constexpr std::string_view kIndexReply = "VALUE k 32768 5\r\n1-2-7\r\nEND\r\n";
constexpr std::string_view kFirstChunkReply = "VALUE k:0:7 0 2\r\nab\r\nEND\r\n";

class ChunksRouteTest : public NativeRouteTest {
 protected:
  void answer(std::string_view reply, int count) {
    for (int i = 0; i < count; ++i) {
      a_.answer(reply);
    }
  }

  ChunksRoute route_{setup({{&a_}}), 2, 7};
};

TEST_F(ChunksRouteTest, StoresTheIndexAfterAllChunks) {
  const test::Outcome& outcome = send(route_, "cas k 1 60 3 99\r\nabc\r\n");
  EXPECT_EQ(a_.take(),
            (std::vector<std::string>{"set k:0:7 1 60 2\r\nab\r\n", "set k:1:7 1 60 1\r\nc\r\n"}));
  a_.answer("STORED\r\n");
  EXPECT_TRUE(a_.take().empty());
  a_.answer("STORED\r\n");
  EXPECT_EQ(a_.take(), once("cas k 32769 60 5 99\r\n1-2-7\r\n"));
  a_.answer("STORED\r\n");
  EXPECT_EQ(outcome.bytes, "STORED\r\n");
}

TEST_F(ChunksRouteTest, StopsAfterABatchWithAFailure) {
  const test::Outcome& outcome = send(route_, "add k 0 0 99\r\n" + std::string(99, 'x') + "\r\n");
  EXPECT_EQ(a_.take().size(), kChunkBatchMax);
  a_.fail();
  answer("STORED\r\n", kChunkBatchMax - 1);
  EXPECT_TRUE(a_.take().empty());
  EXPECT_EQ(outcome.failure.kind, call::FailureKind::Closed);
}

TEST_F(ChunksRouteTest, ReportsAChunkThatWasNotStored) {
  const test::Outcome& outcome = send(route_, "set k 0 0 3\r\nabc\r\n");
  a_.answer("NOT_STORED\r\n");
  answer("STORED\r\n", 2);
  EXPECT_TRUE(outcome.is_failure());
}

TEST_F(ChunksRouteTest, AWriteDelaysOnlyItsOwnClientAndKey) {
  send_in_order(route_, "set k 0 0 3\r\nabc\r\n");
  a_.take();
  send_in_order(route_, "md aw== b\r\n");
  send_in_order(route_, "get other\r\n");
  Ordered ordered(order_, route_);
  client_.send(ordered, "get k\r\n", 2);
  EXPECT_EQ(a_.take(), (std::vector<std::string>{"get other\r\n", "get k\r\n"}));
  answer("STORED\r\n", 2);
  answer("END\r\n", 2);
  EXPECT_EQ(a_.take().size(), 1U);
  a_.answer("STORED\r\n");
  order_.send_due();
  EXPECT_EQ(a_.take(), once("md aw== b\r\n"));
  a_.answer("HD\r\n");
}

TEST_F(ChunksRouteTest, WaitingJobsMayEndAtOnce) {
  for (int i = 0; i < 100; ++i) {
    send_in_order(route_, "set k 0 0 3\r\nabc\r\n");
  }
  answer("STORED\r\n", 2);
  a_.answer_at_once = "STORED\r\n";
  a_.answer("STORED\r\n");
  order_.send_due();
  EXPECT_EQ(client_.answered(), 100);
}

TEST_F(ChunksRouteTest, AMissingChunkDoesNotDeleteANewerValue) {
  const test::Outcome& outcome = send(route_, "get k\r\n");
  a_.answer(kIndexReply);
  a_.answer("END\r\n");
  EXPECT_EQ(a_.take().back(), "mg k v f c\r\n");
  a_.answer("VA 5 f32768 c4\r\n1-2-8\r\n");
  EXPECT_TRUE(a_.take().empty());
  EXPECT_EQ(outcome.bytes, "END\r\n");
}

TEST_F(ChunksRouteTest, AFailedReadIsAnErrorAndDeletesNothing) {
  const test::Outcome& outcome = send(route_, "get k\r\n");
  a_.answer(kIndexReply);
  a_.answer(kFirstChunkReply);
  EXPECT_EQ(host_.kept, kIndexReply.size() + 4);
  a_.fail();
  EXPECT_EQ(a_.take().back(), "get k:1:7\r\n");
  EXPECT_TRUE(outcome.is_failure());
}

TEST_F(ChunksRouteTest, AMetaSetReportsTheSizeOfTheValue) {
  const test::Outcome& outcome = send(route_, "ms k 3 s F1 c\r\nabc\r\n");
  answer("STORED\r\n", 2);
  EXPECT_EQ(a_.take().back(), "ms k 5 F32769 s c\r\n1-2-7\r\n");
  a_.answer("HD s5 c9\r\n");
  EXPECT_EQ(outcome.bytes, "HD s3 c9\r\n");
}

}  // namespace
}  // namespace kvferry::route::chunks_route_test
