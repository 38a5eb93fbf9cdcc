#include "core/acl/user_list.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::acl::user_list_test {
namespace {

using Kind = ListProblem::Kind;

UserList list_of(std::string_view text) {
  std::vector<ListProblem> problems;
  UserList list = UserList::read(text, problems);
  EXPECT_TRUE(problems.empty()) << text;
  return list;
}

TEST(UserList, ReadsWhatAServerSaves) {
  const std::string text =
      "user b on nopass ~* &* +@all\n"
      "user default on nopass ~* &* +@all\n"
      "user q on ~a %R~b resetchannels -@all +select|3 (~c resetchannels -@all +get)\n";
  const UserList list = list_of(text);
  EXPECT_EQ(list.text(), text);
  EXPECT_TRUE(list.has_own_default());
  ASSERT_NE(list.find("q"), nullptr);
  EXPECT_EQ(list.find("q")->name(), "q");
  EXPECT_EQ(list.find("Q"), nullptr);
  EXPECT_EQ(list.find(""), nullptr);
  EXPECT_EQ(list.find("zz"), nullptr);
}

TEST(UserList, HasTheOpenDefaultUserWhereNothingIsSaidAboutIt) {
  const UserList list = list_of("\n  \r\n\tuser a on +get  ~x \r\n");
  EXPECT_EQ(list.text(),
            "user a on ~x resetchannels -@all +get\nuser default on nopass ~* &* +@all\n");
  EXPECT_FALSE(list.has_own_default());
  EXPECT_EQ(list_of("user default on >x ~* +@all").default_user()->rules_text().substr(0, 4),
            "on #");
}

TEST(UserList, ReadsFilesAsEditorsSaveThem) {
  std::vector<ListProblem> problems;
  const UserList clean = UserList::read("user a on >Pw ~K* +get\n", problems);
  const UserList edited =
      UserList::read("# A comment.\r\n\r\n \t\r\n USER a  ON >Pw ~K* +GET \t\r\n\r\n", problems);
  EXPECT_TRUE(problems.empty());
  EXPECT_EQ(edited.text(), clean.text());
}

TEST(UserList, TellsAllThatIsWrong) {
  std::vector<ListProblem> problems;
  UserList::read(
      "comment\nuser a on\nuser a off\nusers b on\nuser\nuser c (+get ~x\nuser d +foo\n"
      "user default off\nuser default on\nuser e on\n",
      problems);
  struct Row {
    Kind kind;
    std::uint32_t line;
    std::string_view user;
    std::string_view word;
  };
  const std::vector<Row> expected = {
      {Kind::NotAUser, 1, "", "comment"},       {Kind::Twice, 3, "a", "a"},
      {Kind::NotAUser, 4, "", "users"},         {Kind::NotAUser, 5, "", "user"},
      {Kind::OpenSelector, 6, "c", "(+get ~x"}, {Kind::Rule, 7, "d", "+foo"},
      {Kind::Twice, 9, "default", "default"}};
  ASSERT_EQ(problems.size(), expected.size());
  for (std::size_t i = 0; i < expected.size(); ++i) {
    EXPECT_EQ(problems[i].kind, expected[i].kind) << i;
    EXPECT_EQ(problems[i].line, expected[i].line) << i;
    EXPECT_EQ(problems[i].user, expected[i].user) << i;
    EXPECT_EQ(problems[i].word, expected[i].word) << i;
  }
  EXPECT_EQ(problems[5].error, RuleError::UnknownCommand);
}

TEST(UserList, KeepsItsDefaultUser) {
  UserList list = list_of("user a on\nuser b on\n");
  EXPECT_FALSE(list.remove("default"));
  EXPECT_FALSE(list.remove("c"));
  EXPECT_TRUE(list.remove("a"));
  EXPECT_EQ(list.find("a"), nullptr);
  EXPECT_NE(list.find("b"), nullptr);
  EXPECT_EQ(list.find("default"), list.default_user());
}

}  // namespace
}  // namespace kvferry::acl::user_list_test
