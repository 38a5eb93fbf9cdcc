#include "core/protocol/redis_commands/reply_lifter.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/reply_shapes.h"
#include "tests/support/splitter.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/core/protocol/redis_commands/recorded.h"

namespace kvferry::redis::reply_lifter_test {
namespace {

/// Texts that differ each time a server is asked, or name what is no business of a file: only their
/// shape is here.
const RecordedReply kMade[] = {
    {"client info", {}, "$3\r\nid=\r\n", "=7\r\ntxt:id=\r\n"},
    {"client list", {}, "$3\r\nid=\r\n", "=7\r\ntxt:id=\r\n"},
    {"cluster info", {}, "$0\r\n\r\n", "=4\r\ntxt:\r\n"},
    {"cluster nodes", {}, "$1\r\nx\r\n", "=5\r\ntxt:x\r\n"},
    {"info", {}, "$3\r\n# S\r\n", "=7\r\ntxt:# S\r\n"},
    {"arinfo a full",
     {},
     "*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n$3\r\n0.5\r\n",
     "%2\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n,0.5\r\n"},
    {"increx n byfloat 1.5", {}, "*2\r\n$1\r\n3\r\n$3\r\n1.5\r\n", "*2\r\n,3\r\n,1.5\r\n"},
    {"zrank z m withscore", {}, "*2\r\n:0\r\n$3\r\n1.5\r\n", "*2\r\n:0\r\n,1.5\r\n"},
    {"zrevrank z m withscore", {}, "*2\r\n:0\r\n$3\r\n1.5\r\n", "*2\r\n:0\r\n,1.5\r\n"},
    {"latency doctor", {}, "$1\r\nx\r\n", "=5\r\ntxt:x\r\n"},
    {"memory doctor", {}, "$1\r\nx\r\n", "=5\r\ntxt:x\r\n"},
    {"memory malloc-stats", {}, "$1\r\nx\r\n", "=5\r\ntxt:x\r\n"},
    {"memory stats",
     {},
     "*4\r\n$1\r\na\r\n:1\r\n$4\r\ndb.0\r\n*2\r\n$1\r\nb\r\n:2\r\n",
     "%2\r\n$1\r\na\r\n:1\r\n$4\r\ndb.0\r\n%1\r\n$1\r\nb\r\n:2\r\n"},
    {"xinfo consumers s g",
     {},
     "*1\r\n*4\r\n$4\r\nname\r\n$1\r\nc\r\n$4\r\nidle\r\n:7\r\n",
     "*1\r\n%2\r\n$4\r\nname\r\n$1\r\nc\r\n$4\r\nidle\r\n:7\r\n"},
    {"xinfo stream s full",
     {},
     "*4\r\n$7\r\nentries\r\n*2\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$3\r\n1-"
     "2\r\n"
     "*0\r\n$6\r\ngroups\r\n*1\r\n*6\r\n$4\r\nname\r\n$1\r\ng\r\n$7\r\npending\r\n*1\r\n*2\r\n$"
     "3\r\n"
     "1-1\r\n:9\r\n$9\r\nconsumers\r\n*1\r\n*4\r\n$4\r\nname\r\n$1\r\nc\r\n$7\r\npending\r\n*1\r\n"
     "*2\r\n$3\r\n1-1\r\n:9\r\n",
     "%2\r\n$7\r\nentries\r\n*2\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$3\r\n1-"
     "2\r\n"
     "*0\r\n$6\r\ngroups\r\n*1\r\n%3\r\n$4\r\nname\r\n$1\r\ng\r\n$7\r\npending\r\n*1\r\n*2\r\n$"
     "3\r\n"
     "1-1\r\n:9\r\n$9\r\nconsumers\r\n*1\r\n%2\r\n$4\r\nname\r\n$1\r\nc\r\n$7\r\npending\r\n*1\r\n"
     "*2\r\n$3\r\n1-1\r\n:9\r\n"},
};

std::vector<RecordedReply> all_replies() {
  std::vector<RecordedReply> all = read_recorded_replies(test::tests_folder(), "shape_replies.txt");
  for (RecordedReply made : kMade) {
    made.words = words_of(made.line);
    all.push_back(made);
  }
  return all;
}

const ReplyShape& shape_for(const RecordedReply& reply) {
  const std::vector<std::string_view> args = views_of(reply.words);
  return shape_of(*resolve(args).command, args);
}

std::string lift(ReplyLifter lifter, const test::Pieces& pieces) {
  std::string out;
  for (const std::string_view piece : pieces) {
    lifter.lift(piece, out);
  }
  return out;
}

TEST(ReplyLifter, MakesOfVersionTwoWhatAServerSaysInVersionThree) {
  const std::vector<RecordedReply> replies = all_replies();
  ASSERT_GT(replies.size(), 150U);
  for (const RecordedReply& reply : replies) {
    EXPECT_EQ(lift(ReplyLifter(shape_for(reply)), {reply.version_two}), reply.version_three)
        << reply.line;
  }
}

TEST(ReplyLifter, MakesTheSameOfAnyPieces) {
  for (const RecordedReply& reply : all_replies()) {
    for (const test::Pieces& pieces : test::all_cuts(reply.version_two)) {
      ASSERT_EQ(lift(ReplyLifter(shape_for(reply)), pieces), reply.version_three) << reply.line;
    }
  }
}

TEST(ReplyLifter, LeavesVersionThreeAsItIs) {
  for (const RecordedReply& reply : all_replies()) {
    const ReplyShape& shape = shape_for(reply);
    if (shape.form !=
        ReplyShape::Form::Pairs) {  // Those of arrays cannot be told from their parts.
      EXPECT_EQ(lift(ReplyLifter(shape), {reply.version_three}), reply.version_three) << reply.line;
    }
  }
}

/// A row that no reply needs may be wrong, or missing its command.
TEST(ReplyShapes, EachRuleHasAReplyThatItChanges) {
  const std::vector<RecordedReply> replies = all_replies();
  for (const ShapeRule& rule : shape_rules()) {
    ASSERT_LT(rule.command, command_count());
    bool is_seen = false;
    for (const RecordedReply& reply : replies) {
      const Command& command = *resolve(views_of(reply.words)).command;
      is_seen =
          is_seen || (command.id == rule.command && &shape_for(reply) == rule.shape &&
                      lift(ReplyLifter(ReplyShape{}), {reply.version_two}) != reply.version_three);
    }
    EXPECT_TRUE(is_seen) << command(rule.command).name << " " << rule.word;
  }
}

TEST(ReplyLifter, GivesTheRepliesOfATransactionTheirOwnShapes) {
  const auto shape = [](const std::vector<std::string_view>& words) {
    return &shape_of(*resolve(words).command, words);
  };
  const std::vector<const ReplyShape*> shapes = {shape({"GET", "a"}), shape({"HGETALL", "h"}),
                                                 shape({"ZRANGE", "z", "0", "1", "WITHSCORES"})};
  const std::string two = "*3\r\n$-1\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$1\r\nm\r\n$1\r\n5\r\n";
  const std::string three = "*3\r\n_\r\n%1\r\n$1\r\na\r\n$1\r\n1\r\n*1\r\n*2\r\n$1\r\nm\r\n,5\r\n";
  for (const test::Pieces& pieces : test::all_cuts(two)) {
    ASSERT_EQ(lift(ReplyLifter(shapes), pieces), three);
  }
  EXPECT_EQ(lift(ReplyLifter(shapes), {"*-1\r\n"}), "_\r\n");
  EXPECT_EQ(lift(ReplyLifter(shapes), {"-EXECABORT x\r\n"}), "-EXECABORT x\r\n");
}

/// Whatever a server says, its client is told as many elements as follow, and lines that end once.
TEST(ReplyLifter, MakesAReplyOfWhatDoesNotFitTheShape) {
  const auto lifted = [](const std::vector<std::string_view>& words, std::string_view reply) {
    return lift(ReplyLifter(shape_of(*resolve(words).command, words)), {reply});
  };
  EXPECT_EQ(lifted({"HGETALL", "h"}, "*1\r\n$1\r\na\r\n"), "*1\r\n$1\r\na\r\n");
  EXPECT_EQ(lifted({"ZSCORE", "z", "a"}, "$4\r\n1\r\n2\r\n"), "$4\r\n1\r\n2\r\n");
  EXPECT_EQ(lifted({"ZSCORE", "z", "a"}, "$0\r\n\r\n"), "$0\r\n\r\n");
  EXPECT_EQ(lifted({"XREAD", "STREAMS", "s", "0"}, "*2\r\n:1\r\n*3\r\n:1\r\n:2\r\n:3\r\n"),
            "%2\r\n_\r\n:1\r\n_\r\n*3\r\n:1\r\n:2\r\n:3\r\n");
  EXPECT_EQ(lifted({"ZPOPMIN", "z", "2"}, "*1\r\n$1\r\na\r\n"), "*1\r\n$1\r\na\r\n");
}

}  // namespace
}  // namespace kvferry::redis::reply_lifter_test
