#include "server/cli/ring/init/new_directory.h"

#include <filesystem>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::cli::new_directory_test {
namespace {

TEST(NewDirectory, AcceptsAnExistingDirectoryOnlyWhileItIsEmpty) {
  const test::TempFolder folder;
  EXPECT_TRUE(write_new_directory(folder.path(), std::vector<NewFile>{{"a/file", "text"}}));
  EXPECT_FALSE(write_new_directory(folder.path(), std::vector<NewFile>{{"other", "text"}}));
  EXPECT_EQ(std::filesystem::file_size(folder.file("a/file")), 4U);
}

TEST(NewDirectory, RemovesOnlyWhatItCreatedAfterAFailure) {
  const test::TempFolder folder;
  const std::vector<NewFile> files = {{"a/file", "1"}, {"b", "2"}, {"a/file", "3"}};
  EXPECT_FALSE(write_new_directory(folder.file("new"), files));
  EXPECT_FALSE(write_new_directory(folder.path(), files));
  EXPECT_TRUE(std::filesystem::is_empty(folder.path()));
}

}  // namespace
}  // namespace kvferry::cli::new_directory_test
