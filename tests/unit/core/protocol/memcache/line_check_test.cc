#include "core/protocol/memcache/line_check.h"

#include <string>

#include <gtest/gtest.h>

#include "core/protocol/memcache/request_parser.h"

namespace kvferry::memcache::line_check_test {
namespace {

using std::string_literals::operator""s;

constexpr std::string_view kBadFormat = "CLIENT_ERROR bad command line format\r\n";

/// A line that announces a value must announce one byte.
std::string_view error_of(const std::string& line) {
  const std::string bytes = line + "\r\nx\r\n";
  const auto parsed = RequestParser({}).parse(bytes);
  return parsed.is_done() ? find_line_error(parsed.value()) : "not parsed";
}

TEST(LineCheck, PassesWhatEveryServerReads) {
  for (const char* line : {"set k 0 0 1", "add k 4294967295 -1 1 noreply", "set k 0 0 1 noreplY",
                           "cas k 0 0 1 7 noreply", "ms k 1 T30 q", "ms aGVsbG8= 1 b"}) {
    EXPECT_EQ(error_of(line), "") << line;
  }
}

TEST(LineCheck, LeavesTheArgumentsOfLinesWithoutAValueToTheServer) {
  for (const char* line : {"incr k x", "touch k 1.5", "mg k z", "gat x k"}) {
    EXPECT_EQ(error_of(line), "") << line;
  }
}

TEST(LineCheck, RefusesStorageLinesWithBadNumbersOrTooManyWords) {
  for (const char* line : {"set k 0 1.5 1", "set k x 0 1", "set k 4294967296 0 1", "cas k 0 0 1",
                           "cas k 0 0 1 noreply", "set k 0 0 1 a b", "cas k 0 0 1 7 a noreply"}) {
    EXPECT_EQ(error_of(line), kBadFormat) << line;
  }
}

TEST(LineCheck, RefusesANulByteInAnyLine) {
  for (const std::string& line : {"set k\0 0 0 1"s, "delete k noreply\0"s, "get a\0 b"s}) {
    EXPECT_EQ(error_of(line), kBadFormat) << line;
  }
}

TEST(LineCheck, RefusesMetaSetsAsAServerWould) {
  EXPECT_EQ(error_of("ms k 1 z"), "CLIENT_ERROR invalid flag\r\n");
  EXPECT_EQ(error_of("ms !!! 1 b"), "CLIENT_ERROR error decoding key\r\n");
}

TEST(LineCheck, AMetaSetMayHaveNineteenWords) {
  const std::string line = "ms k 1 c f h I k l P L s t u v T0 F0 O1 N0";
  EXPECT_EQ(error_of(line), "");
  EXPECT_EQ(error_of(line + " R0"), "CLIENT_ERROR options flags are too long\r\n");
}

}  // namespace
}  // namespace kvferry::memcache::line_check_test
