#include "ring/dynomite/reply_match.h"

#include <string>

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
  EXPECT_TRUE(are_equal("VA 1 t30 l2 h0\r\nv\r\n", "VA 1 t35 l90 h1\r\nv\r\n"));
  EXPECT_FALSE(are_equal("VA 1 c7 t30\r\nv\r\n", "VA 1 c7 t36\r\nv\r\n"));
  EXPECT_FALSE(are_equal("HD t-1\r\n", "HD t1\r\n"));
  EXPECT_FALSE(are_equal("HD f1\r\n", "HD f2\r\n"));
  EXPECT_TRUE(are_equal("ME k exp=3 la=1\r\n", "ME k exp=2 la=7\r\n"));
  EXPECT_FALSE(are_equal("ME k exp=3 la=1\r\n", "EN\r\n"));
  EXPECT_FALSE(are_equal("END\r\n", "VALUE k 0 1 7\r\nv\r\nEND\r\n"));
}

/// Returns the array whose elements are the single letters of `letters`.
std::string array_of(std::string_view letters) {
  std::string reply = "*" + std::to_string(letters.size()) + "\r\n";
  for (const char letter : letters) {
    reply.append("$1\r\n").append(1, letter).append("\r\n");
  }
  return reply;
}

std::string page_of(char cursor, std::string_view letters) {
  return std::string("*2\r\n$1\r\n").append(1, cursor).append("\r\n") + array_of(letters);
}

TEST(ReplyMatch, KeepsFieldsWithTheirValues) {
  EXPECT_TRUE(are_alike(ReplyMatch::UnorderedPairs, array_of("a1b2"), array_of("b2a1")));
  EXPECT_FALSE(are_alike(ReplyMatch::UnorderedPairs, array_of("a1b2"), array_of("a2b1")));
  EXPECT_FALSE(are_alike(ReplyMatch::UnorderedPairs, array_of("a1b"), array_of("ba1")));
}

TEST(ReplyMatch, ComparesAsMuchOfFirstPagesAsIsComparable) {
  using enum ReplyMatch;
  EXPECT_TRUE(are_alike(ScanPage, page_of('0', "ab"), page_of('0', "ba")));
  EXPECT_FALSE(are_alike(ScanPage, page_of('0', "ab"), page_of('0', "a")));
  EXPECT_FALSE(are_alike(ScanPageOfPairs, page_of('0', "a1b2"), page_of('0', "a2b1")));
  EXPECT_TRUE(are_alike(ScanPage, page_of('3', "ab"), page_of('5', "c")));
  EXPECT_TRUE(are_alike(ScanPage, page_of('3', "ca"), page_of('0', "abc")));
  EXPECT_FALSE(are_alike(ScanPage, page_of('0', "ab"), page_of('3', "c")));
  EXPECT_FALSE(are_alike(ScanPage, page_of('0', ""), page_of('3', "")));
}

TEST(ReplyMatch, ToleratesSmallDifferencesOfExpiry) {
  using enum ReplyMatch;
  EXPECT_TRUE(are_alike(ExpiryMillis, ":10000\r\n", ":15000\r\n"));
  EXPECT_FALSE(are_alike(ExpiryMillis, ":10000\r\n", ":15001\r\n"));
  EXPECT_TRUE(are_alike(ExpirySeconds, ":15\r\n", ":10\r\n"));
  EXPECT_FALSE(are_alike(ExpirySeconds, ":16\r\n", ":10\r\n"));
  EXPECT_FALSE(are_alike(ExpirySeconds, ":-2\r\n", ":-1\r\n"));
  EXPECT_FALSE(are_alike(ExpirySeconds, ":-2\r\n", ":0\r\n"));
  EXPECT_TRUE(are_alike(ExpiryMillis, "*2\r\n:900\r\n:-1\r\n", "*2\r\n:899\r\n:-1\r\n"));
  EXPECT_FALSE(are_alike(ExpiryMillis, "*2\r\n:900\r\n:-1\r\n", "*2\r\n:900\r\n:-2\r\n"));
}

TEST(ReplyMatch, IgnoresIntegersButNotStringsThatLookLikeThem) {
  using enum ReplyMatch;
  EXPECT_TRUE(
      are_alike(ButForIntegers, "*1\r\n*2\r\n$1\r\na\r\n:9\r\n", "*1\r\n*2\r\n$1\r\na\r\n:10\r\n"));
  EXPECT_FALSE(are_alike(ButForIntegers, "$2\r\n:1\r\n", "$2\r\n:2\r\n"));
  EXPECT_FALSE(are_alike(ButForIntegers, "*0\r\n", "*1\r\n:1\r\n"));
}

TEST(ReplyMatch, ComparesTheShapeOfRandomReplies) {
  using enum ReplyMatch;
  EXPECT_TRUE(are_alike(Length, "$1\r\na\r\n", "$2\r\nbc\r\n"));
  EXPECT_FALSE(are_alike(Length, "$1\r\na\r\n", "$-1\r\n"));
  EXPECT_TRUE(are_alike(Length, array_of("ab"), array_of("cd")));
  EXPECT_FALSE(are_alike(Length, array_of("ab"), array_of("a")));
  EXPECT_TRUE(are_alike(Presence, array_of("ab"), array_of("a")));
  EXPECT_FALSE(are_alike(Presence, ":56\r\n", "$-1\r\n"));
}

TEST(ReplyMatch, ComparesDumpsOfStringsWithoutTheirTrailer) {
  const auto dump = [](char type, char value, char trailer) {
    return "$12\r\n" + std::string{type, value} + std::string(10, trailer) + "\r\n";
  };
  EXPECT_TRUE(are_alike(ReplyMatch::Dump, dump(0, 'a', 'x'), dump(0, 'a', 'y')));
  EXPECT_FALSE(are_alike(ReplyMatch::Dump, dump(0, 'a', 'x'), dump(0, 'b', 'y')));
  EXPECT_TRUE(are_alike(ReplyMatch::Dump, dump(2, 'a', 'x'), dump(2, 'b', 'y')));
  EXPECT_FALSE(are_alike(ReplyMatch::Dump, dump(2, 'a', 'x'), "$-1\r\n"));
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
