#include "server/cli/copy/value_reads.h"

#include <initializer_list>
#include <string>

#include <gtest/gtest.h>

#include "ring/stores/resp_text.h"

namespace kvferry::cli::value_reads_test {
namespace {

using convergence::Encoding;

std::string array_of(std::initializer_list<std::string_view> words) {
  std::string bytes;
  convergence::append_command(bytes, words);
  return bytes;
}

/// Returns where the value continues.
std::string next_after(std::string_view reply, Encoding encoding, std::size_t count) {
  const auto slice = read_slice(reply, encoding, {.offset = 10}, count);
  if (!slice) {
    return "refused";
  }
  return slice->next ? std::to_string(slice->next->offset) + " " + slice->next->cursor : "end";
}

TEST(ValueReads, AFullSliceOrACursorMeansThatTheValueGoesOn) {
  EXPECT_EQ(next_after("$2\r\nab\r\n", Encoding::String, 2), "12 0");
  EXPECT_EQ(next_after("$2\r\nab\r\n", Encoding::String, 3), "end");
  EXPECT_EQ(next_after("$2\r\nab\r\n", Encoding::Dump, 2), "end");
  EXPECT_EQ(next_after(array_of({"a", "1"}), Encoding::SortedSet, 1), "11 0");
  EXPECT_EQ(next_after(array_of({"a", "1"}), Encoding::SortedSet, 2), "end");
  EXPECT_EQ(next_after("*2\r\n$1\r\n7\r\n*0\r\n", Encoding::Set, 2), "0 7");
  EXPECT_EQ(next_after("*2\r\n$1\r\n0\r\n" + array_of({"a"}), Encoding::Set, 1), "end");
}

TEST(ValueReads, AnErrorOrAMissingReplyIsNoEmptyValue) {
  for (const Encoding encoding : {Encoding::String, Encoding::List, Encoding::Hash}) {
    EXPECT_EQ(next_after("", encoding, 1), "refused");
    EXPECT_EQ(next_after("-LOADING\r\n", encoding, 1), "refused");
  }
}

TEST(ValueReads, AFieldThatHasExpiredBetweenTwoReadsIsLeftOut) {
  const std::string hash = array_of({"a", "1", "b", "2", "c", "3"});
  const auto fields = join_field_expiry(hash, "*3\r\n:-1\r\n:-2\r\n:77\r\n");
  EXPECT_EQ(fields.value_or(ExpiringFields()).bytes, array_of({"a", "1", "-1", "c", "3", "77"}));
  EXPECT_FALSE(fields.value_or(ExpiringFields()).is_plain);
  EXPECT_FALSE(join_field_expiry(hash, "*1\r\n:-1\r\n").has_value());
}

}  // namespace
}  // namespace kvferry::cli::value_reads_test
