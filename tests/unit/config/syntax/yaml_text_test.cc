#include "config/syntax/yaml_text.h"

#include <gtest/gtest.h>

namespace kvferry::config::yaml_text_test {
namespace {

TEST(YamlText, QuotesOnlyWhatNeedsIt) {
  EXPECT_EQ(yaml_scalar("10.0.0.1:11211").text, "10.0.0.1:11211");
  EXPECT_EQ(yaml_scalar("").text, R"("")");
  EXPECT_EQ(yaml_scalar("user:").text, R"("user:")");
  EXPECT_EQ(yaml_scalar("a\"\\\n").text, R"("a\"\\\x0a")");
}

TEST(YamlText, LeavesOutKeysWithoutAValue) {
  const YamlEntries entries = {{"a", yaml_plain("1")}, {"b", {}}, {"c d", yaml_plain("2")}};
  EXPECT_EQ(yaml_flow_mapping(entries).text, R"({a: 1, "c d": 2})");
  EXPECT_EQ(yaml_block_mapping(entries).text, "a: 1\n\"c d\": 2\n");
  EXPECT_EQ(yaml_block_mapping({{"a", yaml_block_list({})}}).text, "");
}

TEST(YamlText, IndentsNestedBlocks) {
  const YamlValue item =
      yaml_block_mapping({{"a", yaml_plain("1")}, {"b", yaml_block_list({yaml_plain("x")})}});
  EXPECT_EQ(yaml_block_mapping({{"list", yaml_block_list({item, yaml_plain("y")})}}).text,
            "list:\n  - a: 1\n    b:\n      - x\n  - y\n");
}

}  // namespace
}  // namespace kvferry::config::yaml_text_test
