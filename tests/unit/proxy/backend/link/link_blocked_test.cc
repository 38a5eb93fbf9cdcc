// Who leaves a link when the reply at its front is not taken, and who stays.
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "tests/unit/proxy/backend/link/link_rig.h"

namespace kvferry::backend::link_blocked_test {
namespace {

using test::Outcome;
using testing::ElementsAre;
using testing::IsEmpty;

constexpr std::uint64_t kSlowLane = 1;
constexpr std::uint64_t kOtherLane = 2;
constexpr std::uint64_t kThirdLane = 3;

/// A link whose first call is of a client that will not take its reply.
class LinkBlockedTest : public LinkRig {
 protected:
  LinkBlockedTest() {
    make_link();
    slow_ = &get("slow", kSlowLane);
    slow_->pauses_left = 1;
  }

  /// The backend has got `behind` after the first request; its reply begins, and stalls the link.
  void block(const std::string& behind) {
    expect_received("get slow\r\n" + behind);
    peer().send("VALUE slow 0 10\r\n01234");
    ASSERT_TRUE(run_until([&] { return host_.stalled > 0; }));
  }
  /// The client reads again, and the backend goes on with `behind`.
  void unblock(const std::string& behind) {
    sink_.resume(*slow_);
    peer().send("56789\r\nEND\r\n" + behind);
    ASSERT_TRUE(run_until([&] { return link_->inflight() == 0; }));
    EXPECT_EQ(slow_->bytes, "VALUE slow 0 10\r\n0123456789\r\nEND\r\n");
  }
  /// Sends `count` reads of `key` that have moved `moves` times; gives their bytes.
  std::string pipeline(const std::string& key, std::uint64_t lane, int count, std::uint8_t moves) {
    std::string bytes;
    for (int number = 0; number < count; ++number) {
      get(key, lane).call->repeats = moves;
      bytes += "get " + key + "\r\n";
    }
    return bytes;
  }

  Outcome* slow_ = nullptr;
};

TEST_P(LinkBlockedTest, TheReadOfAnotherMovesAndItsReplyHereReachesNobody) {
  Outcome& other = get("other", kOtherLane);
  Outcome& own = get("own", kSlowLane);
  block("get other\r\nget own\r\n");
  EXPECT_THAT(host_.asked_again, ElementsAre("get other\r\n"));
  EXPECT_EQ(host_.counters.repeats.get(), 1U);
  EXPECT_FALSE(own.is_done);
  unblock("VALUE other 0 1\r\nX\r\nEND\r\nVALUE own 0 1\r\nO\r\nEND\r\n");
  EXPECT_EQ(other.bytes, "AGAIN\r\n");
  EXPECT_EQ(own.bytes, "VALUE own 0 1\r\nO\r\nEND\r\n");
}

TEST_P(LinkBlockedTest, WhoHasSentAWriteStaysWithAllCalls) {
  Outcome& before = get("a", kOtherLane);
  Outcome& write = send(memcache::Command::Delete, "delete a\r\n", kOtherLane);
  get("b", kThirdLane);
  Outcome& after = get("a", kOtherLane);
  block("get a\r\ndelete a\r\nget b\r\nget a\r\n");
  EXPECT_THAT(host_.asked_again, ElementsAre("get b\r\n"));
  unblock("VALUE a 0 1\r\nA\r\nEND\r\nDELETED\r\nVALUE b 0 1\r\nB\r\nEND\r\nEND\r\n");
  EXPECT_EQ(before.bytes, "VALUE a 0 1\r\nA\r\nEND\r\n");
  EXPECT_EQ(write.bytes, "DELETED\r\n");
  EXPECT_EQ(after.bytes, "END\r\n");
}

TEST_P(LinkBlockedTest, NothingMovesWithoutRetries) {
  host_.pool.retries = 0;
  block(pipeline("a", kOtherLane, 1, 0));
  EXPECT_THAT(host_.asked_again, IsEmpty());
}

TEST_P(LinkBlockedTest, NothingMovesWhereReadsAreNotRepeated) {
  host_.pool.retry_reads = false;
  block(pipeline("a", kOtherLane, 1, 0));
  EXPECT_THAT(host_.asked_again, IsEmpty());
}

TEST_P(LinkBlockedTest, APipelineOfAnyLengthMovesOnce) {
  block(pipeline("a", kOtherLane, 200, 0));
  EXPECT_EQ(host_.asked_again.size(), 200U);
}

TEST_P(LinkBlockedTest, OnlyAPipelineOfUpTo64CallsMovesAgain) {
  const std::string longer = pipeline("long", kOtherLane, 65, 1);
  block(longer + pipeline("short", kThirdLane, 64, 1));
  EXPECT_EQ(host_.asked_again, std::vector<std::string>(64, "get short\r\n"));
}

TEST_P(LinkBlockedTest, AReadMovesSixteenTimesAtMost) {
  const std::string worn = pipeline("worn", kOtherLane, 1, 16);
  block(worn + pipeline("last", kThirdLane, 1, 15));
  EXPECT_THAT(host_.asked_again, ElementsAre("get last\r\n"));
}

INSTANTIATE_TEST_SUITE_P(Engines, LinkBlockedTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::backend::link_blocked_test
