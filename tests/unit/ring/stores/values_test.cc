#include "ring/stores/values.h"

#include <gtest/gtest.h>

#include "ring/stores/resp_text.h"

namespace kvferry::convergence::values_test {
namespace {

std::string array(std::initializer_list<std::string_view> words) {
  std::string bytes;
  append_command(bytes, words);
  return bytes;
}

std::uint64_t digest(Encoding encoding, std::initializer_list<std::string_view> words) {
  return collection_digest(encoding, array(words)).value_or(0);
}

TEST(Digest, DependsOnOrderOnlyForLists) {
  EXPECT_NE(digest(Encoding::List, {"a", "b"}), digest(Encoding::List, {"b", "a"}));
  EXPECT_EQ(digest(Encoding::Set, {"a", "b"}), digest(Encoding::Set, {"b", "a"}));
  EXPECT_EQ(digest(Encoding::Hash, {"a", "1", "b", "2"}),
            digest(Encoding::Hash, {"b", "2", "a", "1"}));
  EXPECT_NE(digest(Encoding::Hash, {"a", "1", "b", "2"}),
            digest(Encoding::Hash, {"a", "2", "b", "1"}));
}

TEST(Digest, ComparesScoresAsNumbers) {
  EXPECT_EQ(digest(Encoding::SortedSet, {"a", "0.10000000000000001", "b", "-0"}),
            digest(Encoding::SortedSet, {"a", "0.1", "b", "0"}));
  EXPECT_NE(digest(Encoding::SortedSet, {"a", "inf"}), digest(Encoding::SortedSet, {"a", "-inf"}));
}

TEST(Digest, OfPiecesNeedsExactlyTheAnnouncedElements) {
  const auto of_pieces = [](std::initializer_list<std::string> pieces) {
    PieceDigest set("set", 3);
    for (const std::string& piece : pieces) {
      set.add(piece);
    }
    return set.finish();
  };
  EXPECT_EQ(of_pieces({array({"c"}), array({}), array({"a", "b"})}),
            digest(Encoding::Set, {"a", "b", "c"}));
  EXPECT_EQ(of_pieces({array({"a", "b"})}), 0U);
  EXPECT_EQ(of_pieces({array({"a", "b"}), array({"b", "c"})}), 0U);
}

TEST(Digest, DistinguishesTypesAndFlags) {
  EXPECT_NE(digest(Encoding::List, {"a"}), digest(Encoding::Set, {"a"}));
  EXPECT_NE(string_digest("a", 0), digest(Encoding::Set, {"a"}));
  EXPECT_NE(string_digest("a", 0), string_digest("a", 1));
}

TEST(Values, HaveTheEncodingsOfFormat1) {
  const auto build = [](std::uint8_t encoding) {
    std::string commands;
    append_value_build(commands, "k", {.encoding = encoding, .bytes = array({"a", "1"})});
    return commands;
  };
  EXPECT_EQ(build(1), array({"RESTORE", "k", "0", "*2\r\n$1\r\na\r\n$1\r\n1\r\n"}));
  EXPECT_EQ(build(2), array({"RPUSH", "k", "a", "1"}));
  EXPECT_EQ(build(3), array({"SADD", "k", "a", "1"}));
  EXPECT_EQ(build(4), array({"HSET", "k", "a", "1"}));
  EXPECT_EQ(build(5), array({"ZADD", "k", "1", "a"}));
  EXPECT_EQ(build(6), "");
}

TEST(ReplayForm, TurnsSpopIntoSrem) {
  EXPECT_EQ(redis_replay_form(array({"spop", "k"}), "$1\r\na\r\n"), array({"SREM", "k", "a"}));
  EXPECT_EQ(redis_replay_form(array({"SPOP", "k", "2"}), array({"a", "b"})),
            array({"SREM", "k", "a", "b"}));
  for (const char* const reply : {"$-1\r\n", "*0\r\n", "-WRONGTYPE\r\n"}) {
    EXPECT_EQ(redis_replay_form(array({"SPOP", "k"}), reply), "");
  }
  EXPECT_EQ(redis_replay_form(array({"LPOP", "k"}), "$1\r\na\r\n"), std::nullopt);
}

}  // namespace
}  // namespace kvferry::convergence::values_test
