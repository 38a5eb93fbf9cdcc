// That replies equal those of a server byte for byte is tested by
// tests/system/redis_proxy/test_redis_users.py.
#include "core/acl/acl_replies.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/acl/rule_words.h"
#include "core/base/text.h"

namespace kvferry::acl::acl_replies_test {
namespace {

class AclRepliesTest : public testing::Test {
 protected:
  /// The reply to "ACL <line>", in version 2.
  std::string ask(std::string_view line) { return ask(base::split_words(line)); }
  std::string ask(std::vector<std::string_view> args) {
    args.insert(args.begin(), "ACL");
    std::string text;
    resp::ReplyWriter reply(resp::Version::Two, text);
    answer_acl(args, {.registry = registry_, .asker = "bob", .now = {}}, reply);
    return text;
  }

  UserRegistry registry_;
};

TEST_F(AclRepliesTest, ChangesUsers) {
  EXPECT_EQ(ask("setuser bob on +get (~a +set)"), "+OK\r\n");
  EXPECT_EQ(ask("SETUSER bob (+del ~b )"), "+OK\r\n");
  EXPECT_EQ(ask("users"), "*2\r\n$3\r\nbob\r\n$7\r\ndefault\r\n");
  EXPECT_EQ(ask("whoami"), "$3\r\nbob\r\n");
  EXPECT_EQ(registry_.users()->find("bob")->selectors().size(), 3U);
  EXPECT_EQ(
      ask("setuser bob +foo"),
      "-ERR Error in ACL SETUSER modifier '+foo': Unknown command or category name in ACL\r\n");
  EXPECT_EQ(ask("setuser bob on (+get ~a"),
            "-ERR Unmatched parenthesis in acl selector starting at '(+get'.\r\n");
  for (const std::string_view name : {"", "a b"}) {
    EXPECT_EQ(ask(std::vector<std::string_view>{"setuser", name, "on"}),
              "-ERR Usernames can't contain spaces or null characters\r\n");
  }
  EXPECT_EQ(ask("deluser bob eve"), ":1\r\n");
  EXPECT_EQ(ask("deluser eve default"), "-ERR The 'default' user cannot be removed\r\n");
}

TEST_F(AclRepliesTest, ShowsWhatIsKvferrysOwnInAFieldOfItsOwn) {
  EXPECT_EQ(ask("setuser bob role=read rps=5"), "+OK\r\n");
  const std::string reply = ask("getuser bob");
  EXPECT_TRUE(reply.starts_with("*14\r\n")) << reply;
  EXPECT_TRUE(reply.ends_with("$7\r\nkvferry\r\n$15\r\nrole=read rps=5\r\n")) << reply;
  EXPECT_EQ(ask("getuser eve"), "$-1\r\n");
}

TEST_F(AclRepliesTest, TriesRequests) {
  EXPECT_EQ(ask("setuser eve +get ~a"), "+OK\r\n");
  EXPECT_EQ(ask("dryrun eve get a"), "+OK\r\n");
  EXPECT_EQ(ask("dryrun eve get b"),
            "$50\r\nThis user has no permissions to access the 'b' key\r\n");
  EXPECT_EQ(ask("dryrun eve client list"),
            "$61\r\nThis user has no permissions to run the 'client|list' command\r\n");
  EXPECT_EQ(ask("dryrun eve nosuch"), "-ERR Command 'nosuch' not found\r\n");
  EXPECT_EQ(ask("dryrun nobody get a"), "-ERR User 'nobody' not found\r\n");
  EXPECT_EQ(ask("dryrun eve get"), "-ERR wrong number of arguments for 'get' command\r\n");
}

TEST_F(AclRepliesTest, HelpsAndListsCategories) {
  EXPECT_TRUE(ask("help").starts_with("*14\r\n+ACL "));
  EXPECT_TRUE(ask("cat").starts_with("*30\r\n$8\r\nkeyspace\r\n"));
  EXPECT_NE(ask("cat READ").find("\r\n$3\r\nget\r\n"), std::string::npos);
  EXPECT_EQ(ask("cat foo"), "-ERR Unknown category 'foo'\r\n");
  EXPECT_EQ(ask("genpass 0"),
            "-ERR ACL GENPASS argument must be the number of bits for the output password, a "
            "positive number up to 4096\r\n");
  EXPECT_TRUE(ask("genpass 5").starts_with("$2\r\n"));
}

}  // namespace
}  // namespace kvferry::acl::acl_replies_test
