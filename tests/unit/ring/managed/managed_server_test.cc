#include "ring/managed/managed_server.h"

#include <chrono>
#include <filesystem>
#include <string>
#include <sys/wait.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/managed/fake_program.h"

namespace kvferry::ring::managed_server_test {
namespace {

using testing::HasSubstr;

/// Its server counts its starts in a file, and fails at once.
class FailingServer : public testing::Test {
 protected:
  std::uintmax_t starts_after_maintenance(base::Millis elapsed) {
    server_->maintain(begin_ + elapsed);
    siginfo_t child{};
    waitid(P_ALL, 0, &child, WEXITED | WNOWAIT);
    return std::filesystem::file_size(folder_.file("starts"));
  }

  test::TempFolder folder_;
  std::unique_ptr<base::Log> log_ = base::Log::open({.file = folder_.file("log")}).value();
  std::string program_ = test::write_fake_server(folder_, "Redis server v=7.0.0",
                                                 "echo >>$3/../starts; echo no way; exit 3");
  std::unique_ptr<ManagedServer> server_ =
      ManagedServer::open({.directory = folder_.file("data"), .program = program_}, *log_).value();
  base::SteadyTime begin_ = std::chrono::steady_clock::now();
};

TEST_F(FailingServer, IsRestartedAfterDelaysThatDoubleUpToALimit) {
  server_->start();
  EXPECT_EQ(starts_after_maintenance({}), 1U);
  base::Millis now = std::chrono::hours(1);
  std::uintmax_t starts = starts_after_maintenance(now);
  for (const int delay : {200, 400, 800, 1600, 3200, 5000, 5000}) {
    now += base::Millis(delay);
    EXPECT_EQ(starts_after_maintenance(now - base::Millis(1)), starts);
    EXPECT_EQ(starts_after_maintenance(now), ++starts);
  }
  EXPECT_THAT(server_->failure(), HasSubstr("exited with status 3: no way"));
}

TEST_F(FailingServer, IsStartedOnlyWhileThisProcessIsResponsible) {
  folder_.write("starts", "");
  EXPECT_EQ(starts_after_maintenance({}), 0U);
  server_->start();
  server_->release();
  EXPECT_EQ(starts_after_maintenance(std::chrono::hours(1)), 1U);
}

}  // namespace
}  // namespace kvferry::ring::managed_server_test
