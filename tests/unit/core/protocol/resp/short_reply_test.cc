#include "core/protocol/resp/short_reply.h"

#include <string>
#include <tuple>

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

constexpr std::string_view kElements =
    "$10\r\n0123456789\r\n$-1\r\n%1\r\n+OK\r\n~2\r\n_\r\n,1.5\r\n*0\r\n$0\r\n\r\n";

TEST(ShortElements, PassesOverNestedAggregatesAndStopsBehindTheLastElement) {
  const ShortElements all = skip_short_elements(std::string(kElements) + "+next\r\n", 5);
  EXPECT_EQ(all.size_bytes, kElements.size());
  EXPECT_EQ(all.elements_left, 0);
  EXPECT_EQ(all.null_count, 2U);
  for (std::size_t at = 0; at < kElements.size(); ++at) {
    const ShortElements some = skip_short_elements(kElements.substr(0, at), 5);
    EXPECT_LE(some.size_bytes, at);
    EXPECT_GT(some.elements_left, 0) << at;
  }
}

TEST(ShortElements, LeavesTheRestToTheScanner) {
  for (const char* bytes : {"*-1\r\n", "*01\r\n:1\r\n", ">0\r\n", "|0\r\n", "#t\r\n"}) {
    EXPECT_EQ(skip_short_elements(bytes, 1).size_bytes, 0U) << bytes;
  }
  // Further heads could make the number overflow.
  EXPECT_EQ(skip_short_elements("*9\r\n", std::int64_t{1} << 62).size_bytes, 0U);
}

/// Returns all that a scanner tells of the first reply, which it gets in pieces of `piece_bytes`.
auto scan_in_pieces(std::string_view bytes, std::size_t piece_bytes) {
  ReplyScanner scanner;
  ReplyScanner::Scan scan{.state = ReplyScanner::State::More, .taken_bytes = 0};
  std::size_t at = 0;
  while (scan.state == ReplyScanner::State::More && at < bytes.size()) {
    scan = scanner.scan(bytes.substr(at, piece_bytes));
    at += scan.taken_bytes;
  }
  return std::tuple(scan.state, at, scanner.type(), scanner.element_count(), scanner.null_count());
}

/// A scanner that gets one byte at a time uses only its state machine.
TEST(ShortElements, AgreesWithTheStateMachineOnDamagedAggregates) {
  const std::string whole = "*5\r\n" + std::string(kElements);
  for (std::size_t at = 0; at < whole.size(); ++at) {
    for (const char byte : std::string_view("*%~|,$_+:->0149x\r\n")) {
      std::string bytes = whole + whole;
      bytes[at] = byte;
      for (const std::size_t piece_bytes : {7U, 20U, 1000U}) {
        EXPECT_EQ(scan_in_pieces(bytes, piece_bytes), scan_in_pieces(bytes, 1)) << bytes;
      }
    }
  }
}

}  // namespace
}  // namespace kvferry::resp::short_reply_test
