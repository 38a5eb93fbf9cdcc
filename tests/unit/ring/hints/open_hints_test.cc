#include "ring/hints/open_hints.h"

#include <chrono>
#include <filesystem>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/hints/hint_rig.h"

namespace kvferry::convergence::open_hints_test {
namespace {

using hint_rig::keys_of;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

template <typename Condition>
bool eventually(Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + base::Seconds(60);
  while (!condition() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(base::Millis(1));
  }
  return condition();
}

class OpenHintsTest : public ::testing::Test {
 protected:
  std::unique_ptr<HintQueues> open() { return open_hints(options_, log_.log()).value(); }
  std::string error() {
    const auto opened = open_hints(options_, log_.log());
    return opened ? "none" : opened.error().text();
  }
  std::vector<std::string> names() const { return hint_rig::names_in(options_.hint_dir); }

  test::TempFolder folder_;
  hint_rig::RecordingLog log_;
  ring::ConvergenceOptions options_{.hint_dir = folder_.path(),
                                    .hint_sync_interval = base::Millis(1)};
};

TEST_F(OpenHintsTest, CreatesTheDirectoryAndSavesTheRestWhenItCloses) {
  options_.hint_dir = folder_.file("new/hints");
  options_.hint_sync_interval = std::chrono::hours(1);
  open()->add("p", "a", {{1, 2}, 3}, 4);
  EXPECT_THAT(open()->peek("p", 10).records, ElementsAre(Record{"a", {{1, 2}, 3}}));
  EXPECT_THAT(log_.take(), IsEmpty());
}

TEST_F(OpenHintsTest, LoadsTheFixtureOfFormatOne) {
  folder_.write(hint_rig::kFixtureName, hint_rig::fixture_bytes());
  EXPECT_EQ(open()->peek(hint_rig::kFixturePeer, 10).records, hint_rig::fixture_records());
}

TEST_F(OpenHintsTest, WritesAndRemovesFilesInTheBackground) {
  const auto queues = open();
  queues->add("p", "a", {}, 0);
  ASSERT_TRUE(eventually([&] { return !names().empty(); }));
  queues->acknowledge("p", queues->peek("p", 1).end);
  EXPECT_TRUE(eventually([&] { return names().empty(); }));
}

TEST_F(OpenHintsTest, LosesNoQueuedHintWhileTheWriterRuns) {
  auto queues = open();
  for (int i = 0; i < 50'000; ++i) {
    queues->add("p", std::to_string(i), {}, 0);
    if (i % 100 == 0) {
      queues->acknowledge("p", queues->peek("p", 90).end);
    }
  }
  const std::vector<std::string> queued = keys_of(*queues, "p");
  queues.reset();
  // Delivered hints may precede the queued ones.
  const std::vector<std::string> loaded = keys_of(*open(), "p");
  ASSERT_GE(loaded.size(), queued.size());
  EXPECT_TRUE(std::equal(queued.rbegin(), queued.rend(), loaded.rbegin()));
  EXPECT_THAT(log_.take(), IsEmpty());
}

TEST_F(OpenHintsTest, RefusesADirectoryThatIsInUse) {
  auto first = open();
  EXPECT_THAT(error(), HasSubstr("another running node has locked hint_dir " + folder_.path()));
  first.reset();
  EXPECT_EQ(error(), "none");
}

TEST_F(OpenHintsTest, RefusesAPathThatCannotNameADirectory) {
  folder_.write("file", "");
  for (const std::string& name : {std::string("file"), std::string("file/hints"),
                                  std::string(300, 'a'), std::string("a\0b", 3)}) {
    options_.hint_dir = folder_.file(name);
    EXPECT_THAT(error(), HasSubstr("name a directory in hint_dir")) << name;
  }
}

TEST_F(OpenHintsTest, TouchesNoDirectoryWhenHintsAreOff) {
  options_.hint_dir = folder_.file("hints");
  options_.has_hints = false;
  const auto queues = open();
  queues->add("p", "a", {}, 0);
  EXPECT_EQ(queues->bytes("p"), 0U);
  EXPECT_FALSE(std::filesystem::exists(options_.hint_dir));
}

TEST_F(OpenHintsTest, TheFileSizeLimitDoesNotEndTheProcess) {
  std::vector<std::string> queued;
  bool has_failed = false;
  {
    const hint_rig::FileSizeLimit limit(10);
    const auto queues = open();
    queues->add("p", "a", {}, 0);
    has_failed = eventually([&] { return queues->counters().disk_errors > 2; });
    queued = keys_of(*queues, "p");
  }
  EXPECT_TRUE(has_failed);
  EXPECT_THAT(queued, ElementsAre("a"));
  EXPECT_THAT(log_.take(), ElementsAre(HasSubstr("File too large")));
}

TEST_F(OpenHintsTest, KeepsHintsInMemoryIfTheDirectoryIsUnwritable) {
  const hint_rig::ReadOnlyDirectory read_only(folder_.path());
  if (!read_only.is_effective()) {
    GTEST_SKIP() << "root cannot give up its access to files here";
  }
  for (const std::string& directory : {folder_.path(), folder_.file("missing")}) {
    options_.hint_dir = directory;
    auto queues = open();
    EXPECT_EQ(queues->counters().disk_errors, 1U);
    queues->add("p", "a", {}, 0);
    EXPECT_THAT(keys_of(*queues, "p"), ElementsAre("a"));
    queues.reset();
    EXPECT_THAT(log_.take(), ElementsAre(AllOf(HasSubstr("stay in memory"),
                                               HasSubstr(directory + ": Permission denied"))));
  }
}

}  // namespace
}  // namespace kvferry::convergence::open_hints_test
