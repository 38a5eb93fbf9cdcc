#include "config/mcrouter/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/text.h"

namespace kvferry::mcrouter::command_line_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

base::Result<CommandLine> parse(std::string_view line) {
  const std::vector<std::string_view> words = base::split_words(line);
  return parse_command_line(std::vector<std::string>(words.begin(), words.end()), "::");
}

TEST(McrouterCommandLine, TakesEachSpellingOfAFlag) {
  const CommandLine line = parse(
                               "-p1,2 --config=file:x --num-proxies 3 -R a/b --validate-config=run "
                               "--stats-root /s --test-mode")
                               .value();
  EXPECT_THAT(line.settings.listen, ElementsAre(":::1", ":::2"));
  EXPECT_EQ(line.config_path, "x");
  EXPECT_EQ(line.settings.workers, 3U);
  EXPECT_EQ(line.settings.route_prefix, "/a/b/");
  EXPECT_FALSE(line.wants_validation);
  EXPECT_THAT(line.warnings,
              ElementsAre(HasSubstr("--stats-root has no effect"), HasSubstr("--test-mode")));
}

TEST(McrouterCommandLine, NamesWhatIsWrong) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"-f x", "add -p PORT"},
      {"-p 1", "give one of"},
      {"-p 1 --config x.json", "needs file:PATH"},
      {"-f x -p 65536", "found '65536'"},
      {"-f x -p", "'-p' needs a value"},
      {"-f x -p 1 -R a", "/region/cluster/"},
      {"-f x --ssl-port 1", "--server-pem-cert-path"},
      {"--num-proxies=0", "from 1 to 256"},
      {"--allow-only-gets", "not support the option '--allow-only-gets'"},
      {"-Zb", "the option '-Z'"},
      {"web -p 1", "no flavors"},
  };
  for (const auto& [line, message] : cases) {
    const auto parsed = parse(line);
    ASSERT_FALSE(parsed) << line;
    EXPECT_THAT(parsed.error().text(), HasSubstr(message));
  }
}

}  // namespace
}  // namespace kvferry::mcrouter::command_line_test
