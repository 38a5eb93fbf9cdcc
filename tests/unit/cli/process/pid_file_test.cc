#include "cli/process/pid_file.h"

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

}  // namespace
}  // namespace kvferry::cli::pid_file_test
