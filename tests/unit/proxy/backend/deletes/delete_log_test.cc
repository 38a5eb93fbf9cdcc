#include "proxy/backend/deletes/delete_log.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "proxy/backend/deletes/delete_format.h"
#include "tests/support/temp_folder.h"

namespace kvferry::backend::delete_log_test {
namespace {

constexpr std::size_t kLimit = 100;
constexpr LogLimit kLosing{.bytes_max = kLimit};
constexpr LogLimit kRefusing{.bytes_max = kLimit, .refuses = true};

std::string packed(std::string_view key) {
  std::string record;
  pack_delete({.kind = DeleteRecord::Kind::RedisKey, .key = key}, record);
  return record;
}

/// With the header, its record fills a log.
std::string longest_key() {
  return std::string(kLimit - kDeleteLogHeader.size() - kDeleteOverheadBytes, 'x');
}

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
  log_->append(packed("one"), kLosing);
  ASSERT_TRUE(log_->claim());
  EXPECT_EQ(log_->read(0, kLimit), packed("one"));
  log_->append(packed("two"), kLosing);
  EXPECT_EQ(log_->read(packed("one").size(), kLimit), packed("two"));
  EXPECT_TRUE(log_->is_pending());
  EXPECT_EQ(log_->read(2 * packed("one").size(), kLimit), "");
  EXPECT_FALSE(log_->is_pending());
  EXPECT_EQ(wakes_, 1);
}

TEST_F(DeleteLogTest, IsLostOneByteBeyondItsLimitAndRestartsWithAFlush) {
  log_->append(packed(longest_key()), kLosing);
  EXPECT_FALSE(log_->loss());
  ASSERT_TRUE(log_->claim());
  log_->read(0, kLimit);
  log_->read(kLimit - kDeleteLogHeader.size(), kLimit);
  log_->release();
  log_->append(packed(longest_key() + "x"), kLosing);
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
  log_->append(packed("one"), kLosing);
  EXPECT_TRUE(successor->is_pending());
  ASSERT_TRUE(log_->claim());
  EXPECT_FALSE(log_->claim());
  EXPECT_FALSE(successor->claim());
  log_.reset();
  EXPECT_TRUE(successor->claim());
}

TEST_F(DeleteLogTest, RemovalLosesRecordsButEndsALoss) {
  log_->append(packed("one"), kLosing);
  std::filesystem::remove(log_->path());
  ASSERT_TRUE(log_->refresh());
  EXPECT_TRUE(log_->loss());
  std::filesystem::remove(log_->path());
  ASSERT_TRUE(log_->refresh());
  EXPECT_FALSE(log_->is_pending());
}

TEST_F(DeleteLogTest, ARefusingLogKeepsItsRecordsAndStillTakesTheirKeys) {
  EXPECT_FALSE(log_->append(packed(longest_key() + "x"), kRefusing));
  EXPECT_FALSE(log_->is_pending());
  EXPECT_TRUE(log_->append(packed(longest_key()), kRefusing));
  EXPECT_FALSE(log_->append(packed("other"), kRefusing));
  EXPECT_TRUE(log_->append(packed(longest_key()), kRefusing));
  ASSERT_TRUE(log_->claim());
  EXPECT_EQ(log_->read(0, kLimit), packed(longest_key()));
}

TEST_F(DeleteLogTest, AKeyIsLoggedAgainOnceTheReplayHasReadIt) {
  log_->append(packed("key"), kRefusing);
  log_->append(packed("key"), kRefusing);
  ASSERT_TRUE(log_->claim());
  EXPECT_EQ(log_->read(0, kLimit), packed("key"));
  log_->append(packed("key"), kRefusing);
  EXPECT_EQ(log_->read(packed("key").size(), kLimit), packed("key"));
}

TEST_F(DeleteLogTest, ThatOfADiscoveredServerIsLostUntilItsFileOpens) {
  const std::string obstacle = folder_.file("obstacle");
  std::filesystem::copy_file(log_->path(), obstacle);
  const auto unused = DeleteLog::open_discovered(obstacle + "/unused", [] {});
  const auto used = DeleteLog::open_discovered(obstacle + "/used", [] {});
  EXPECT_TRUE(unused->loss() && unused->is_pending());
  EXPECT_FALSE(unused->refresh());
  used->append(packed("key"), kRefusing);
  std::filesystem::remove(obstacle);
  ASSERT_TRUE(unused->refresh() && used->refresh());
  EXPECT_FALSE(unused->is_pending());
  EXPECT_TRUE(used->loss());
}

TEST_F(DeleteLogTest, OnlyAnEmptyFileEndsWithItsDiscoveredServer) {
  DeleteLog::open_discovered(folder_.file("empty"), [] {});
  DeleteLog::open_discovered(folder_.file("used"), [] {})->append(packed("key"), kRefusing);
  EXPECT_FALSE(std::filesystem::exists(folder_.file("empty")));
  EXPECT_TRUE(DeleteLog::open_discovered(folder_.file("used"), [] {})->is_pending());
}

TEST_F(DeleteLogTest, HoldsEachOfManyKeysOnce) {
  constexpr std::uint64_t kCount = 5000;
  for (std::uint64_t i = 0; i < 3 * kCount; ++i) {
    log_->append(packed(std::to_string(i % kCount)), {.bytes_max = std::uint64_t{1} << 20});
  }
  EXPECT_EQ(log_->figures().missed, kCount);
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
