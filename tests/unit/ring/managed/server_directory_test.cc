#include "ring/managed/server_directory.h"

#include <filesystem>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/managed/fake_program.h"

namespace kvferry::ring::server_directory_test {
namespace {

using testing::HasSubstr;

class ManagedDirectory : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(directory_.open()); }

  test::TempFolder folder_;
  std::string program_ = test::write_fake_server(folder_, "Redis server v=7.0.0");
  ServerDirectory directory_{folder_.file("data/")};
};

TEST_F(ManagedDirectory, RefusesTheFilesOfAnotherStore) {
  folder_.write("data/lost+found", "");
  folder_.write("data/kvferry-managed.a1b2c3", "");
  EXPECT_TRUE(directory_.choose_program(program_));
  folder_.write("data/dump.rdb", "");
  EXPECT_THAT(directory_.choose_program(program_).error().text(), HasSubstr("such as 'dump.rdb'"));
}

TEST_F(ManagedDirectory, ReadsOnlyItsOwnFormat) {
  folder_.write("data/kvferry-managed", "format 1\nValkey\n");
  EXPECT_THAT(directory_.choose_program(program_).error().text(), HasSubstr("needs Valkey, which"));
  folder_.write("data/kvferry-managed", "format 2\nRedis\n");
  EXPECT_THAT(directory_.choose_program(program_).error().text(), HasSubstr("unknown format"));
}

TEST_F(ManagedDirectory, HasOneLock) {
  base::Fd lock = directory_.try_lock().value();
  EXPECT_TRUE(lock.is_set());
  EXPECT_FALSE(directory_.try_lock()->is_set());
  lock.reset();
  EXPECT_TRUE(directory_.try_lock()->is_set());
}

TEST_F(ManagedDirectory, ALongSocketPathFollowsAReplacedDirectory) {
  const std::string name(120, 'd');
  ServerDirectory deep(folder_.file(name));
  ASSERT_TRUE(deep.open());
  const std::string socket = deep.socket_path();
  std::filesystem::rename(deep.path(), folder_.file("away"));
  ASSERT_TRUE(deep.open());
  folder_.write(name + "/server.sock", "");
  EXPECT_LE(socket.size(), 107U);
  EXPECT_TRUE(std::filesystem::exists(socket));
}

TEST_F(ManagedDirectory, EmptiesALogBeyondItsLimit) {
  for (const std::uint64_t size : {kServerLogBytesMax, kServerLogBytesMax + 1}) {
    folder_.write("data/server.log", std::string(size, 'x'));
    directory_.limit_log();
    EXPECT_EQ(std::filesystem::file_size(folder_.file("data/server.log")),
              size > kServerLogBytesMax ? 0 : size);
  }
}

TEST(ServerLog, GivesOnlyTheWarningsAtItsEnd) {
  const std::string time = "41:M 02 Jan 2027 05:33:12.345 ";
  const std::string start = time + "# early\n" + time + "* ready\n";
  EXPECT_EQ(last_warnings_in(start), "");
  EXPECT_EQ(last_warnings_in(start + time + "# bad file\n"), "bad file");
  EXPECT_EQ(last_warnings_in("title\n>>> 'a b'\n\nunknown\n"), ">>> 'a b' unknown");
}

}  // namespace
}  // namespace kvferry::ring::server_directory_test
