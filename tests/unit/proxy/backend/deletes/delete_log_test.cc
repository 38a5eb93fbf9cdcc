#include "proxy/backend/deletes/delete_log.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "proxy/backend/deletes/delete_format.h"
#include "tests/support/temp_folder.h"

namespace kvferry::backend::delete_log_test {
namespace {

constexpr std::size_t kLimit = 100;

/// Two objects with one path behave like two processes.
class DeleteLogTest : public testing::Test {
 protected:
  std::shared_ptr<DeleteLog> open() {
    return DeleteLog::open(folder_.file("new/log"), [this] { ++wakes_; }).value();
  }

  test::TempFolder folder_;
  int wakes_ = 0;
  std::shared_ptr<DeleteLog> log_ = open();
};

TEST_F(DeleteLogTest, StaysPendingUntilRecordsThatArriveDuringTheReplayAreConfirmed) {
  EXPECT_FALSE(log_->is_pending());
  log_->append("one", 1, kLimit);
  ASSERT_TRUE(log_->claim());
  EXPECT_EQ(log_->read(0, kLimit), "one");
  log_->append("two", 1, kLimit);
  EXPECT_EQ(log_->read(3, kLimit), "two");
  EXPECT_TRUE(log_->is_pending());
  EXPECT_EQ(log_->read(6, kLimit), "");
  EXPECT_FALSE(log_->is_pending());
  EXPECT_EQ(wakes_, 1);
}

TEST_F(DeleteLogTest, IsLostOneByteBeyondItsLimitAndRestartsWithAFlush) {
  log_->append(std::string(kLimit - kDeleteLogHeader.size(), 'x'), 1, kLimit);
  EXPECT_FALSE(log_->loss());
  log_->append("x", 1, kLimit);
  EXPECT_TRUE(open()->loss());
  ASSERT_TRUE(log_->claim());
  EXPECT_EQ(log_->read(0, kLimit), std::nullopt);
  ASSERT_TRUE(log_->restart());
  const std::string bytes = log_->read(0, kLimit).value_or("");
  EXPECT_EQ(parse_deletes(bytes).records, std::vector{DeleteRecord()});
  EXPECT_EQ(log_->figures().losses, 1U);
}

TEST_F(DeleteLogTest, ASuccessorSeesTheRecordsOfItsPredecessorAtOnce) {
  const auto successor = open();
  log_->append("one", 1, kLimit);
  EXPECT_TRUE(successor->is_pending());
  ASSERT_TRUE(log_->claim());
  EXPECT_FALSE(log_->claim());
  EXPECT_FALSE(successor->claim());
  log_.reset();
  EXPECT_TRUE(successor->claim());
}

TEST_F(DeleteLogTest, RemovalLosesRecordsButEndsALoss) {
  log_->append("one", 1, kLimit);
  std::filesystem::remove(log_->path());
  ASSERT_TRUE(log_->refresh());
  EXPECT_TRUE(log_->loss());
  std::filesystem::remove(log_->path());
  ASSERT_TRUE(log_->refresh());
  EXPECT_FALSE(log_->is_pending());
}

TEST(DeleteLogPath, TellsSimilarSocketsApartWithinTheDirectory) {
  PoolOptions pool;
  pool.delete_log.directory = "logs";
  placement::ServerOptions server;
  server.host = "/run/a_b";
  const std::string first = delete_log_path(pool, server);
  server.host = "/run/a/b";
  EXPECT_NE(delete_log_path(pool, server), first);
  EXPECT_EQ(std::filesystem::path(first).parent_path(), "logs");
}

}  // namespace
}  // namespace kvferry::backend::delete_log_test
