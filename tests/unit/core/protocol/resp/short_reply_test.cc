#include "core/protocol/resp/short_reply.h"

#include <string>

#include <gtest/gtest.h>

#include "core/protocol/resp/reply_scanner.h"

namespace kvferry::resp::short_reply_test {
namespace {

TEST(ShortReply, FindsWhatIsShortAndWhole) {
  for (const char* reply :
       {"+OK\r\n", "-ERR x\r\n", ":7\r\n", "$-1\r\n", "$0\r\n\r\n", "$3\r\na\r\n\r\n", "+\r\n",
        "$12\r\n123456789012\r\n", "+OKAY\r\n", "_\r\n"}) {
    const std::string bytes = std::string(reply) + "+next\r\n";
    EXPECT_EQ(short_reply_size(bytes), std::string(reply).size()) << reply;
  }
}

TEST(ShortReply, LeavesTheRestToTheScanner) {
  for (const char* bytes :
       {"*1\r\n:1\r\n", "_x\r\n", "+OK", "+OK\n", "$", "$3\r\nab", "$3\r\nabc\r", "$03\r\nabc\r\n",
        "$3\r\nabcd\r\n", "$-2\r\n", "$1234567\r\n", "x"}) {
    EXPECT_EQ(short_reply_size(bytes), 0U) << bytes;
  }
  EXPECT_EQ(short_reply_size("+" + std::string(kShortLineBytesMax, 'x') + "\r\n"), 0U);
}

/// All texts of up to seven bytes from a small alphabet.
TEST(ShortReply, AgreesWithTheScanner) {
  constexpr std::string_view kAlphabet = "$+:-01\r\n";
  for (std::uint32_t number = 0; number < (1U << 21U); ++number) {
    std::string bytes;
    for (std::uint32_t rest = number, i = 0; i < 7; ++i, rest >>= 3U) {
      bytes += kAlphabet[rest & 7U];
    }
    const std::size_t size = short_reply_size(bytes);
    if (size != 0) {
      ReplyScanner scanner;
      const ReplyScanner::Scan scan = scanner.scan(bytes);
      ASSERT_EQ(scan.state, ReplyScanner::State::End) << bytes;
      ASSERT_EQ(scan.taken_bytes, size) << bytes;
    }
  }
}

TEST(ShortArray, CountsTheElementsOfAFlatArrayAndLeavesOthers) {
  const std::string whole = "*5\r\n$1\r\na\r\n$-1\r\n_\r\n:-1\r\n-ERR x\r\n";
  const ShortArray array = find_short_array(whole + "+next\r\n");
  EXPECT_EQ(array.size_bytes, whole.size());
  EXPECT_EQ(array.element_count, 5U);
  EXPECT_EQ(array.null_count, 2U);
  EXPECT_EQ(find_short_array("*0\r\n").size_bytes, 4U);
  for (std::size_t at = 1; at < whole.size(); ++at) {
    EXPECT_EQ(find_short_array(whole.substr(0, at)).size_bytes, 0U) << at;
  }
  for (const char* bytes : {"*1\r\n*0\r\n", "*-1\r\n", "*01\r\n:1\r\n", "*1\r\n>0\r\n"}) {
    EXPECT_EQ(find_short_array(bytes).size_bytes, 0U) << bytes;
  }
}

/// A scanner that gets the first byte alone uses its state machine for the rest.
void expect_same_scan_in_steps(std::string_view bytes) {
  ReplyScanner at_once;
  ReplyScanner in_steps;
  const ReplyScanner::Scan found = at_once.scan(bytes);
  in_steps.scan(bytes.substr(0, 1));
  const ReplyScanner::Scan expected = in_steps.scan(bytes.substr(1));
  EXPECT_EQ(found.state, expected.state) << bytes;
  EXPECT_EQ(found.taken_bytes, expected.taken_bytes + 1) << bytes;
  EXPECT_EQ(at_once.type(), in_steps.type()) << bytes;
  EXPECT_EQ(at_once.element_count(), in_steps.element_count()) << bytes;
  EXPECT_EQ(at_once.null_count(), in_steps.null_count()) << bytes;
}

TEST(ShortArray, AgreesWithTheStateMachineOnDamagedArrays) {
  const std::string whole = "*5\r\n$10\r\n0123456789\r\n$-1\r\n_\r\n+OK\r\n$0\r\n\r\n";
  for (std::size_t at = 1; at < whole.size(); ++at) {
    for (const char byte : std::string_view("*$_+:->0149x\r\n")) {
      std::string bytes = whole + whole;
      bytes[at] = byte;
      expect_same_scan_in_steps(bytes);
    }
  }
}

}  // namespace
}  // namespace kvferry::resp::short_reply_test
