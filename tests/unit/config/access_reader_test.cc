// What is said about wrong rules is in tests/data/config/errors/acl_*.txt.
#include "config/access_reader.h"

#include <cstdlib>
#include <string>
#include <sys/stat.h>

#include <gtest/gtest.h>

#include "config/loader.h"
#include "core/base/file.h"
#include "core/base/text_file.h"
#include "tests/support/temp_folder.h"

namespace kvferry::config::access_reader_test {
namespace {

class AccessReader : public testing::Test {
 protected:
  static bool accepts(const acl::UserList& users, std::string_view name,
                      std::string_view password) {
    const acl::UserPtr user = users.find(name);
    return user != nullptr && user->accepts(acl::PasswordHash::of(password));
  }
  Loaded load_with(const std::string& process) const {
    folder_.write("t.yml",
                  "a:\n  protocol: store\n  listen: {address: 127.0.0.1:1, protocol: redis}\n"
                  "kvferry:\n" +
                      process);
    return load({folder_.file("t.yml")});
  }

  const test::TempFolder folder_;
};

TEST_F(AccessReader, FindsPasswordsElsewhere) {
  folder_.write("pw", "a b\n");
  ASSERT_EQ(setenv("KVFERRY_TEST_PASSWORD", "from outside", 1), 0);
  ProcessOptions process;
  process.users = {
      {.text = "user default off"},
      {.text = "user a on >file:" + folder_.file("pw") + " >env:KVFERRY_TEST_PASSWORD"},
      {.text = "user b on >plain"}};
  const auto users = load_users(process);
  ASSERT_TRUE(users) << users.error().text();
  EXPECT_TRUE(accepts(*users, "a", "a b"));
  EXPECT_TRUE(accepts(*users, "a", "from outside"));
  EXPECT_TRUE(accepts(*users, "b", "plain"));
  EXPECT_FALSE(accepts(*users, "default", ""));
  process.users = {{.text = "user a on >file:" + folder_.file("gone")}};
  const auto failed = load_users(process);
  ASSERT_FALSE(failed);
  EXPECT_NE(failed.error().text().find("No such file"), std::string::npos);
}

TEST_F(AccessReader, ReadsTheFileOfAServer) {
  folder_.write("users.acl", "user default on nopass ~* &* +@all\nuser a on >x ~a* +@read\n");
  const std::string path = folder_.file("users.acl");
  const auto users = load_user_file(path);
  ASSERT_TRUE(users) << users.error().text();
  EXPECT_TRUE(accepts(*users, "a", "x"));
  const Loaded loaded = load_with("  acl_file: " + path + "\n");
  ASSERT_TRUE(loaded.model) << loaded.text();
  EXPECT_EQ(loaded.text(), "");
}

TEST_F(AccessReader, NamesTheLinesOfAFileThatAreWrong) {
  folder_.write("users.acl", "user a +gett\nuser default off\nuser b #hunter2\n");
  const std::string path = folder_.file("users.acl");
  const Loaded loaded = load_with("  acl_file: " + path + "\n");
  EXPECT_FALSE(loaded.model);
  const std::string first =
      path + ":1:1: error: user 'a': unknown command 'gett'; did you mean 'get'?\n";
  EXPECT_EQ(loaded.text().substr(0, first.size()), first);
  EXPECT_NE(loaded.text().find(path + ":3:1: error: user 'b': word 3 must have 64"),
            std::string::npos)
      << loaded.text();
  const auto users = load_user_file(path);
  ASSERT_FALSE(users);
  EXPECT_TRUE(users.error().text().starts_with(path + ":1: user 'a': unknown command"))
      << users.error().text();
  EXPECT_FALSE(load_with("  acl_file: " + path + ".gone\n").model);
}

TEST_F(AccessReader, WritesFilesWhole) {
  const std::string path = folder_.file("users.acl");
  ASSERT_TRUE(base::replace_file(path, "one\n"));
  EXPECT_EQ(std::filesystem::status(path).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
  ASSERT_EQ(::chmod(path.c_str(), 0640), 0);
  ASSERT_TRUE(base::replace_file(path, "two\n"));
  EXPECT_EQ(*base::read_text_file(path, 100), "two\n");
  EXPECT_EQ(static_cast<int>(std::filesystem::status(path).permissions()), 0640);
  EXPECT_FALSE(base::replace_file(folder_.path() + "/none/users.acl", "x"));
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(folder_.path()),
                          std::filesystem::directory_iterator()),
            1)
      << "nothing is left beside it";
}

}  // namespace
}  // namespace kvferry::config::access_reader_test
