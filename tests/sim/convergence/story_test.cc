// Runs each script in stories/, and shows that a script fails unless it says what happens.
#include "tests/sim/convergence/story.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/seed_runs.h"
#include "tests/support/tests_folder.h"

namespace kvferry::convergence::sim::story_test {
namespace {

constexpr std::uint64_t kStorySeeds = 5;

std::string stories_folder() {
  return test::tests_folder() + "/sim/convergence/stories/";
}

std::vector<std::string> story_names() {
  std::vector<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator(stories_folder())) {
    if (entry.path().extension() == ".txt") {
      names.push_back(entry.path().stem());
    }
  }
  std::ranges::sort(names);
  return names;
}

using Stories = ::testing::TestWithParam<std::string>;

TEST_P(Stories, HappensAsTold) {
  const std::string path = stories_folder() + GetParam() + ".txt";
  std::ifstream file(path);
  const std::string script{std::istreambuf_iterator<char>(file), {}};
  const std::uint64_t only = kvferry::sim::number_from_environment("KVFERRY_SIM_SEED", 0);
  const std::uint64_t last = only != 0 ? only : kStorySeeds;
  for (std::uint64_t seed = only != 0 ? only : 1; seed <= last; ++seed) {
    const std::string problem = run_story(script, seed);
    ASSERT_TRUE(problem.empty()) << path << ":" << problem << " (KVFERRY_SIM_SEED=" << seed << ")";
  }
}

INSTANTIATE_TEST_SUITE_P(Each, Stories, ::testing::ValuesIn(story_names()),
                         [](const auto& story) { return story.param; });

TEST(StoryRunner, NamesTheLineOfAnUnexpectedResult) {
  EXPECT_EQ(run_story("ring default\n\n# A comment.\nappend A a one\nget B a => two\n", 1),
            R"(5: the result is "one" instead of "two")");
  EXPECT_EQ(run_story("ring default\nstop BC\nappend A a one", 1),
            R"(3: the result is "failed" instead of "ok")");
}

TEST(StoryRunner, RejectsAMalformedScript) {
  for (const std::string step :
       {"dance", "stop", "stop Z", "start A", "wait soon", "count A sheep"}) {
    EXPECT_TRUE(run_story("ring default\n" + step, 1).starts_with("2: the result is \"malformed"))
        << step;
  }
  EXPECT_NE(run_story("stop A", 1), "");
  EXPECT_NE(run_story("# Nothing.", 1), "");
}

}  // namespace
}  // namespace kvferry::convergence::sim::story_test
