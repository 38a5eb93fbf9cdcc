#include "config/mcrouter/json_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::mcrouter::json_reader_test {
namespace {

using testing::HasSubstr;

std::string problem_of(const std::string& text) {
  const config::Source source("t", text);
  Translation translation(source);
  const Node* const root = read_json(translation);
  EXPECT_EQ(root == nullptr, translation.has_errors());
  const std::vector<config::Problem> problems = translation.problems().take();
  return problems.empty() ? "" : config::headline(problems.front());
}

TEST(JsonReader, KeepsPositionsAcrossCommentsAndTrailingCommas) {
  const config::Source source(
      "t", "// a\n[/* é */ \"//\\u0041\", -1.5,\n\tfalse, {\"k\": null,},] // b");
  Translation translation(source);
  const Node* const root = read_json(translation);
  ASSERT_NE(root, nullptr);
  std::string seen;
  for (const Node* item : root->items) {
    seen += item->text + "@" + std::to_string(item->start.line) + ":" +
            std::to_string(item->start.column) + " ";
  }
  EXPECT_EQ(seen, "//A@2:10 -1.5@2:22 false@3:2 {@3:9 ");
}

TEST(JsonReader, RefusesWhatIsNotJson) {
  for (const char* text : {"", "[,]", "[1,,]", "{,}", "{a: 1}", "{'a': 1}", "[1] 2", "[1] /*",
                           "\"\xff\"", "{\"a\" 1}", "[01]", "["}) {
    EXPECT_THAT(problem_of(text), HasSubstr("cannot read JSON")) << text;
  }
  EXPECT_NE(problem_of(std::string("{}\0{}", 5)), "");
  EXPECT_THAT(problem_of("[1\n 2]"),
              HasSubstr("t:2:2: error: cannot read JSON: unexpected number"));
}

TEST(JsonReader, WarnsOfARepeatedName) {
  EXPECT_THAT(problem_of(R"({"a": 1, "a": 2})"), HasSubstr("t:1:10: warning: 'a' is given twice"));
}

TEST(JsonReader, AcceptsItsLimitsAndNoMore) {
  const std::string deepest =
      std::string(config::kDepthMax, '[') + std::string(config::kDepthMax, ']');
  EXPECT_EQ(problem_of(deepest), "");
  EXPECT_THAT(problem_of("[" + deepest + "]"), HasSubstr("deeper than 64 levels"));
  const std::string largest = std::string(config::kFileBytesMax - 1, ' ') + "1";
  EXPECT_EQ(problem_of(largest), "");
  EXPECT_THAT(problem_of(largest + " "), HasSubstr("larger than 1048576 bytes"));
}

}  // namespace
}  // namespace kvferry::mcrouter::json_reader_test
