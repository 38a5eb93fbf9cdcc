#include "ring/replication/reply_match.h"

#include <gtest/gtest.h>

namespace kvferry::ring::reply_match_test {
namespace {

TEST(ReplyMatch, ComparesBytes) {
  EXPECT_TRUE(are_alike(ReplyMatch::Exact, "$1\r\na\r\n", "$1\r\na\r\n"));
  EXPECT_FALSE(are_alike(ReplyMatch::Exact, "$1\r\na\r\n", "$1\r\nA\r\n"));
  EXPECT_FALSE(are_alike(ReplyMatch::Exact, "*2\r\n:1\r\n:2\r\n", "*2\r\n:2\r\n:1\r\n"));
}

TEST(ReplyMatch, ComparesSetsWithoutTheirOrder) {
  EXPECT_TRUE(are_alike(ReplyMatch::Unordered, "*2\r\n:1\r\n:2\r\n", "*2\r\n:2\r\n:1\r\n"));
  EXPECT_TRUE(are_alike(ReplyMatch::Unordered, "~2\r\n:1\r\n:2\r\n", "~2\r\n:2\r\n:1\r\n"));
  EXPECT_FALSE(are_alike(ReplyMatch::Unordered, "*2\r\n:1\r\n:2\r\n", "*2\r\n:2\r\n:2\r\n"));
  EXPECT_FALSE(are_alike(ReplyMatch::Unordered, "$2\r\nab\r\n", "$2\r\nba\r\n"));
}

TEST(ReplyMatch, LeavesTheUniqueNumbersOfMemcachedOut) {
  const auto are_equal = [](std::string_view left, std::string_view right) {
    return are_alike(ReplyMatch::ButForCas, left, right);
  };
  EXPECT_TRUE(are_equal("VALUE k 0 1 7\r\nv\r\nEND\r\n", "VALUE k 0 1 8\r\nv\r\nEND\r\n"));
  EXPECT_FALSE(are_equal("VALUE k 0 1 7\r\nv\r\nEND\r\n", "VALUE k 1 1 7\r\nv\r\nEND\r\n"));
  EXPECT_FALSE(are_equal("VALUE k 0 1 7\r\nv\r\nEND\r\n", "VALUE k 0 1 7\r\nw\r\nEND\r\n"));
  EXPECT_TRUE(are_equal("VA 1 c7 t30\r\nv\r\n", "VA 1 c123 t30\r\nv\r\n"));
  EXPECT_FALSE(are_equal("VA 1 c7 t30\r\nv\r\n", "VA 1 c7 t31\r\nv\r\n"));
  EXPECT_FALSE(are_equal("END\r\n", "VALUE k 0 1 7\r\nv\r\nEND\r\n"));
}

TEST(ReplyMatch, DecidesElementByElement) {
  std::string out;
  const std::string_view replies[] = {"*2\r\n$1\r\n1\r\n$1\r\nx\r\n",
                                      "*2\r\n$1\r\n1\r\n$1\r\n2\r\n", "*2\r\n$-1\r\n$1\r\n2\r\n"};
  EXPECT_TRUE(reconcile_elements(replies, 2, out));
  EXPECT_EQ(out, "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
  EXPECT_FALSE(reconcile_elements(replies, 3, out));
  const std::string_view uneven[] = {"*1\r\n:1\r\n", "*2\r\n:1\r\n:1\r\n"};
  EXPECT_FALSE(reconcile_elements(uneven, 1, out));
  const std::string_view texts[] = {"+OK\r\n", "+OK\r\n"};
  EXPECT_FALSE(reconcile_elements(texts, 1, out));
}

}  // namespace
}  // namespace kvferry::ring::reply_match_test
