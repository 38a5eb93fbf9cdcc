#include "proxy/route/rename/reply_renamer.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/proxy/route/redis_rig.h"

namespace kvferry::route::reply_renamer_test {
namespace {

/// Several commands are a transaction.
ReplyRenamer renamer_for(const std::vector<std::string>& commands) {
  const Renaming renaming{.from = "my:", .to = "shop:", .covers_all_keys = true};
  ReplyRenamer renamer(commands.size() > 1);
  for (const std::string& command : commands) {
    renamer.expect(renaming, Asked(command).request());
  }
  return renamer;
}

void expect_in_any_pieces(const std::vector<std::string>& commands, std::string_view reply,
                          std::string_view wanted) {
  for (std::size_t at = 0; at <= reply.size(); ++at) {
    ReplyRenamer renamer = renamer_for(commands);
    std::string out;
    renamer.translate(reply.substr(0, at), out);
    renamer.translate(reply.substr(at), out);
    EXPECT_EQ(out, wanted) << "split at " << at;
  }
  ReplyRenamer renamer = renamer_for(commands);
  std::string out;
  for (const char& byte : reply) {
    renamer.translate({&byte, 1}, out);
  }
  EXPECT_EQ(out, wanted);
}

TEST(ReplyRenamerTest, RenamesTheKeyOfAPopButNotItsElement) {
  expect_in_any_pieces({"blpop my:a my:b 0"}, "*2\r\n$6\r\nshop:b\r\n$6\r\nshop:a\r\n",
                       "*2\r\n$4\r\nmy:b\r\n$6\r\nshop:a\r\n");
}

TEST(ReplyRenamerTest, RenamesStreamsInBothVersions) {
  expect_in_any_pieces({"xread streams my:a my:b 0 0"},
                       "*2\r\n*2\r\n$6\r\nshop:a\r\n*0\r\n*2\r\n$6\r\nshop:b\r\n*1\r\n:1\r\n",
                       "*2\r\n*2\r\n$4\r\nmy:a\r\n*0\r\n*2\r\n$4\r\nmy:b\r\n*1\r\n:1\r\n");
  expect_in_any_pieces({"xread streams my:a my:b 0 0"},
                       "%2\r\n$6\r\nshop:a\r\n*0\r\n$6\r\nshop:b\r\n*1\r\n:1\r\n",
                       "%2\r\n$4\r\nmy:a\r\n*0\r\n$4\r\nmy:b\r\n*1\r\n:1\r\n");
}

TEST(ReplyRenamerTest, FindsEachCommandOfATransaction) {
  expect_in_any_pieces(
      {"lrange my:a 0 0", "blpop my:a 0", "xgroup setid my:a shop:a 0", "blpop my:b 0"},
      "*4\r\n*1\r\n$6\r\nshop:a\r\n*-1\r\n"
      "-NOGROUP No such consumer group 'shop:a' for key name 'shop:a'\r\n"
      "*2\r\n$6\r\nshop:b\r\n$0\r\n\r\n",
      "*4\r\n*1\r\n$6\r\nshop:a\r\n*-1\r\n"
      "-NOGROUP No such consumer group 'shop:a' for key name 'my:a'\r\n"
      "*2\r\n$4\r\nmy:b\r\n$0\r\n\r\n");
}

TEST(ReplyRenamerTest, PassesOtherRepliesUnchanged) {
  for (const std::string_view reply :
       {"_\r\n", "*0\r\n", "-ERR shop:a\r\n", "-NOGROUP No such key \r\n", "*x\r\n:1\r\n",
        "*2\r\n:1\r\n:2\r\n", "*2\r\n$x\r\n", "*1\r\n$6\r\nshop:z\r\n", "*\n"}) {
    expect_in_any_pieces({"blpop my:a 0"}, reply, reply);
    expect_in_any_pieces({"get my:a", "blpop my:a 0"}, reply, reply);
  }
}

TEST(ReplyRenamerTest, HoldsBackNoPartOfAnElement) {
  ReplyRenamer renamer = renamer_for({"blpop my:a 0"});
  std::string out;
  renamer.translate("*2\r\n$6\r\nshop:a\r\n$500000000\r\nabc", out);
  EXPECT_EQ(out, "*2\r\n$4\r\nmy:a\r\n$500000000\r\nabc");
}

TEST(ReplyRenamerTest, HasNothingToDoWithoutARenamedKeyInTheReply) {
  EXPECT_FALSE(renamer_for({"get my:a", "lpop my:a", "blpop other 0"}).has_names());
}

}  // namespace
}  // namespace kvferry::route::reply_renamer_test
