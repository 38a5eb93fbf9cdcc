#include "server/runtime/fleet/public_text.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::runtime::public_text_test {
namespace {

TEST(PublicText, CommentsAndLayoutOfAScriptDoNotCount) {
  EXPECT_EQ(public_text_of_lua({"local a = 'x--y' -- old\n--[==[ ]] \n password ]==] f( a )"}),
            public_text_of_lua({"local a='x--y' f(a)"}));
}

TEST(PublicText, LiteralsCountInAScriptWithoutSecrets) {
  EXPECT_NE(public_text_of_lua({"f('a--1')"}), public_text_of_lua({"f('a--2')"}));
  EXPECT_NE(public_text_of_lua({"f(1)"}), public_text_of_lua({"f(2)"}));
}

TEST(PublicText, NoLiteralOfAnyFileIsLeftOnceAScriptMentionsASecret) {
  for (const char* const literal : {"'77'", R"("a\"77")", "[[\n77]]", "[=[]]77]=]", "77", "0x77",
                                    "1.77", "'a\\\n77'", "'77", "[[77"}) {
    for (const char* const use :
         {"t.Password = p", "t['sentinel_auth'] = p", "routes{ token = p }"}) {
      const std::string text = public_text_of_lua({use, std::string("p = ") + literal});
      EXPECT_EQ(text.find("77"), std::string::npos) << text;
    }
  }
}

TEST(PublicText, RoutesKeepTheirLiteralsUnlessTheyMentionASecret) {
  for (const char* const routes : {"routes{ a = { 1 }, b = 55 }", "routes({ a = '}', b = 55 })"}) {
    const std::string text = public_text_of_lua({std::string(routes) + " t = { password = 77 }"});
    EXPECT_NE(text.find("55"), std::string::npos) << text;
    EXPECT_EQ(text.find("77"), std::string::npos) << text;
  }
  EXPECT_EQ(public_text_of_lua({"routes{ secret = 77 }"}).find("77"), std::string::npos);
}

}  // namespace
}  // namespace kvferry::runtime::public_text_test
