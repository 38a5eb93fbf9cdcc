#include "core/call/key_path.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::call::key_path_test {
namespace {

using Keys = std::vector<std::string>;

std::string server_name(const KeyPath& path, std::string_view key) {
  std::string name;
  return path.to_server(key, name) ? name : "(none)";
}

Keys client_keys(const KeyPath& path, std::string_view name) {
  Keys keys;
  path.to_clients(name, keys);
  return keys;
}

TEST(KeyPath, ASelectionPassesItsPrefixButNotTheExcludedOnes) {
  KeyPath path;
  path.add_selection("a:", {"a:b:"});
  EXPECT_EQ(server_name(path, "a:1"), "a:1");
  EXPECT_EQ(server_name(path, "a:b:1"), "(none)");
  EXPECT_EQ(server_name(path, "c"), "(none)");
  EXPECT_EQ(client_keys(path, "a:1"), Keys{"a:1"});
  EXPECT_EQ(client_keys(path, "a:b:1"), Keys{});
}

TEST(KeyPath, ARenamedKeyHasBothNamesAtTheClient) {
  KeyPath path;
  path.add_renaming("old:", "new:");
  EXPECT_EQ(server_name(path, "old:1"), "new:1");
  EXPECT_EQ(server_name(path, "other"), "other");
  EXPECT_EQ(client_keys(path, "new:1"), (Keys{"old:1", "new:1"}));
  EXPECT_EQ(client_keys(path, "old:1"), Keys{});
}

TEST(KeyPath, HidesNamesThatNoKeyOfAClientReaches) {
  KeyPath path;
  path.add_selection("a:", {});
  path.add_renaming("a:", "t:");
  path.add_renaming("", "x");
  EXPECT_EQ(server_name(path, "a:1"), "xt:1");
  EXPECT_EQ(client_keys(path, "xt:1"), Keys{"a:1"});
  EXPECT_EQ(client_keys(path, "t:1"), Keys{});
  EXPECT_EQ(client_keys(path, "xu:1"), Keys{});
}

}  // namespace
}  // namespace kvferry::call::key_path_test
