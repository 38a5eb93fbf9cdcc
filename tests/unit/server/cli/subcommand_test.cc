#include "server/cli/subcommand.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::cli::subcommand_test {
namespace {

using Words = std::vector<std::string>;

class SubcommandTest : public testing::Test {
 protected:
  std::string mistake_in(const Words& words) { return command_.read(words, operands_).mistake; }

  bool is_on_ = false;
  std::string last_;
  Words all_;
  Words operands_;
  Subcommand command_{
      "test", "usage",
      with_config_options({{"--on", &is_on_}, {"--last", &last_}, {"--all", &all_}}, operands_)};
};

TEST_F(SubcommandTest, ReadsValuesInBothFormsAmongTheOperands) {
  EXPECT_EQ(
      mistake_in({"a", "--all", "-1", "--last=x", "-c", "--on", "b", "--all=k=v", "--config=c",
                  "--last", "y", "--all=", "--config", "d", "--", "--on", "-h"}),
      "");
  EXPECT_TRUE(is_on_);
  EXPECT_EQ(last_, "y");
  EXPECT_EQ(all_, (Words{"-1", "k=v", ""}));
  EXPECT_EQ(operands_, (Words{"a", "b", "c", "d", "--on", "-h"}));
}

TEST_F(SubcommandTest, NamesTheFirstMistake) {
  EXPECT_EQ(mistake_in({"--of", "--last"}), "unknown option '--of'");
  EXPECT_EQ(mistake_in({"-1"}), "unknown option '-1'");
  EXPECT_EQ(mistake_in({"--last"}), "'--last' needs exactly one value");
  EXPECT_EQ(mistake_in({"--on=no"}), "'--on' takes no value");
}

TEST_F(SubcommandTest, TellsAnotherCommandsOptionFromAnUnknownOne) {
  command_.usage = "usage: test [--on]\n       other [--add]\n";
  EXPECT_EQ(mistake_in({"--add"}), "this command has no option '--add'");
  EXPECT_EQ(mistake_in({"--ad"}), "unknown option '--ad'");
}

TEST_F(SubcommandTest, FindsTheRequestForHelpBehindAMistake) {
  EXPECT_TRUE(command_.read(Words{"--of", "-h"}, operands_).wants_help);
  EXPECT_FALSE(command_.read(Words{"--", "--help"}, operands_).wants_help);
}

TEST_F(SubcommandTest, MayTakeWordsWithOneDashAsOperands) {
  command_.allows_dashed_operands = true;
  EXPECT_EQ(mistake_in({"-1", "--of"}), "unknown option '--of'");
  EXPECT_EQ(operands_, Words{"-1"});
}

}  // namespace
}  // namespace kvferry::cli::subcommand_test
