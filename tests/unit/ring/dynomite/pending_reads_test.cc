#include "ring/dynomite/pending_reads.h"

#include <string>

#include <gtest/gtest.h>

#include "tests/unit/ring/dynomite/ring_request.h"

namespace kvferry::ring::pending_reads_test {
namespace {

class PendingReadsTest : public ::testing::Test {
 protected:
  ~PendingReadsTest() override { reads_.remove(ticket_); }

  void read(std::string_view text) {
    reads_.remove(ticket_);
    reads_.add(ticket_, 1, RingRequest(read_words(text)).request());
  }
  /// Returns whether the read is overtaken afterwards.
  bool write(std::string_view text, std::uint64_t lane = 1) {
    reads_.on_write(lane, RingRequest(read_words(text)).request());
    return ticket_.is_overtaken();
  }

  PendingReads reads_;
  PendingReads::Ticket ticket_;
};

TEST_F(PendingReadsTest, OnlyAWriteOfTheSameClientAndKeyOvertakes) {
  read("GET k");
  for (std::uint64_t other = 2; other < 5000; ++other) {
    ASSERT_FALSE(write("DEL k", other));
    ASSERT_FALSE(write("DEL k" + std::to_string(other)));
  }
  EXPECT_TRUE(write("DEL k"));
  read("GET k");
  EXPECT_FALSE(ticket_.is_overtaken());
}

TEST_F(PendingReadsTest, EveryKeyOfBothRequestsCounts) {
  read("SUNION a b c");
  EXPECT_FALSE(write("MSET x a y b"));
  EXPECT_TRUE(write("RENAME x c"));
}

TEST_F(PendingReadsTest, AFlushOvertakesAllReadsOfItsClient) {
  read("GET k");
  EXPECT_FALSE(write("SCRIPT LOAD x"));
  EXPECT_FALSE(write("FLUSHALL", 2));
  EXPECT_TRUE(write("FLUSHALL"));
}

}  // namespace
}  // namespace kvferry::ring::pending_reads_test
