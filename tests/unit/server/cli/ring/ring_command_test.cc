// What `kvferry ring` and `kvferry explain` print about the nodes of examples/ring, as
// docs/reference/ring.md shows it.
#include "server/cli/ring/ring_command.h"

#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/text_file.h"
#include "server/cli/explain/cli_explain.h"
#include "tests/support/tests_folder.h"

namespace kvferry::cli::ring_command_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

const std::string kRoot = test::tests_folder() + "/../";

struct FileCloser {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the unique_ptr is the owner
  void operator()(std::FILE* file) const { static_cast<void>(std::fclose(file)); }
};
using File = std::unique_ptr<std::FILE, FileCloser>;

std::string read(std::FILE* file) {
  std::string text;
  if (std::fseek(file, 0, SEEK_SET) != 0) {
    return "cannot read the output";
  }
  for (int byte = std::fgetc(file); byte != EOF; byte = std::fgetc(file)) {
    text += static_cast<char>(byte);
  }
  return text;
}

class RingCommandTest : public ::testing::Test {
 protected:
  static std::vector<std::string> nodes() {
    return {kRoot + "examples/ring/a1.yml", kRoot + "examples/ring/a2.yml",
            kRoot + "examples/ring/b1.yml"};
  }
  int ring(const RingCommandOptions& options) { return run_ring(options, out_.get(), err_.get()); }
  int explain(const ExplainOptions& options) {
    return run_explain(options, in_.get(), out_.get(), err_.get());
  }
  std::string out() const { return read(out_.get()); }
  std::string err() const { return read(err_.get()); }

  File in_{std::tmpfile()};
  File out_{std::tmpfile()};
  File err_{std::tmpfile()};
};

std::string document() {
  return base::read_text_file(kRoot + "docs/reference/ring.md", std::size_t{1} << 20).value();
}

TEST_F(RingCommandTest, DrawsTheRingAsDocumented) {
  EXPECT_EQ(ring({.paths = nodes()}), 0);
  EXPECT_THAT(err(), IsEmpty());
  EXPECT_THAT(document(), HasSubstr(out()));
}

TEST_F(RingCommandTest, SeesTheSameRingFromEachNode) {
  EXPECT_EQ(ring({.paths = {nodes()[0]}}), 0);
  EXPECT_THAT(document(), HasSubstr(out()));
}

TEST_F(RingCommandTest, TellsWhatAChangeMoves) {
  EXPECT_EQ(ring({.paths = nodes(), .added = {"127.0.0.4:a:dc1"}}), 0);
  const std::string text = out();
  const std::string moves = text.substr(text.find("what the change moves"));
  EXPECT_THAT(moves, HasSubstr("16.67 %"));
  EXPECT_THAT(document(), HasSubstr(moves));
}

TEST_F(RingCommandTest, ANodeThatLeavesGivesItsPartToTheNext) {
  EXPECT_EQ(ring({.paths = nodes(), .removed = {"127.0.0.2:8101"}}), 0);
  EXPECT_THAT(out(), HasSubstr("50.00 %  rack a of dc1: from 127.0.0.2:8101 to 127.0.0.1:8101\n"));
}

TEST_F(RingCommandTest, ExplainsMistakes) {
  EXPECT_EQ(ring({.paths = nodes(), .removed = {"1.2.3.4:1"}}), 1);
  EXPECT_THAT(err(), HasSubstr("no node '1.2.3.4:1' to remove"));
  EXPECT_EQ(ring({.paths = {kRoot + "examples/pools.yml"}}), 1);
  EXPECT_THAT(err(), HasSubstr("does not describe a ring node"));
}

TEST_F(RingCommandTest, ExplainNamesTheCopiesOfAKey) {
  EXPECT_EQ(explain({.paths = {nodes()[0]}, .keys = {"user:1000"}}), 0);
  EXPECT_THAT(document(), HasSubstr(out()));
}

TEST_F(RingCommandTest, ExplainPrintsRowsForPrograms) {
  EXPECT_EQ(explain({.paths = {nodes()[0]}, .tsv = true, .keys = {"city:rome"}}), 0);
  EXPECT_EQ(out(),
            "636974793a726f6d65\t636974793a726f6d65\t4203056833\t127.0.0.1:8101\t127.0.0.3:8101\n");
}

TEST_F(RingCommandTest, ExplainStillKnowsPools) {
  EXPECT_EQ(explain({.paths = {kRoot + "examples/pools.yml"}, .keys = {"a"}}), 0) << err();
  EXPECT_THAT(out(), HasSubstr("  backend  "));
}

}  // namespace
}  // namespace kvferry::cli::ring_command_test
