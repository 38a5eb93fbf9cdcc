#include "server/cli/process/pid_file.h"

#include <filesystem>
#include <fstream>
#include <unistd.h>

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::cli::pid_file_test {
namespace {

TEST(PidFile, HoldsTheProcessIdWhileItExists) {
  const test::TempFolder folder;
  const std::string path = folder.file("pid");
  {
    const PidFile file(path);
    pid_t pid = 0;
    std::ifstream(path) >> pid;
    EXPECT_EQ(pid, getpid());
  }
  EXPECT_FALSE(std::filesystem::exists(path));
}

TEST(PidFile, NamesTheSuccessorAfterAnUpgrade) {
  const test::TempFolder folder;
  const std::string path = folder.file("pid");
  {
    PidFile file(path);
    file.hand_over(7);
  }
  pid_t pid = 0;
  std::ifstream(path) >> pid;
  EXPECT_EQ(pid, 7);
  EXPECT_EQ(std::filesystem::file_size(path), 2U);
}

TEST(PidFile, DoesNotNameASuccessorWhoseIdIsUnknown) {
  const test::TempFolder folder;
  PidFile file(folder.file("pid"));
  file.hand_over(0);
  pid_t pid = 0;
  std::ifstream(folder.file("pid")) >> pid;
  EXPECT_EQ(pid, getpid());
}

TEST(PidFile, IsNotReservedThroughALink) {
  const test::TempFolder folder;
  std::filesystem::create_symlink(folder.file("other"), folder.file("pid"));
  reserve_pid_file(folder.file("pid"), getuid());
  EXPECT_FALSE(std::filesystem::exists(folder.file("other")));
}

}  // namespace
}  // namespace kvferry::cli::pid_file_test
