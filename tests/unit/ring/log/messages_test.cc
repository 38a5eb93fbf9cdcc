#include "ring/log/messages.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::log::messages_test {
namespace {

bool parses(const Message& message, std::size_t bytes_cut = 0) {
  std::string bytes;
  append_message(bytes, message);
  bytes.resize(bytes.size() - bytes_cut);
  return parse_message(bytes).has_value();
}

TEST(LogMessages, EntriesMustBeConsecutiveAndNotFromALaterTerm) {
  const auto append = [](Position first, Position second) {
    return Append{.term = 2, .entries = {{.position = first}, {.position = second}}};
  };
  EXPECT_TRUE(parses(append({1, 4}, {2, 5})));
  EXPECT_FALSE(parses(append({1, 4}, {2, 5}), 1));
  EXPECT_FALSE(parses(append({1, 4}, {2, 6})));
  EXPECT_FALSE(parses(append({2, 4}, {1, 5})));
  EXPECT_FALSE(parses(append({2, 4}, {3, 5})));
}

TEST(LogMessages, NumbersMustLeaveRoomToCount) {
  EXPECT_TRUE(parses(TermRequest{.incarnations = {0, 1}}));
  EXPECT_FALSE(parses(TermRequest{}));
  EXPECT_FALSE(parses(TermRequest{.incarnations = {0, ~std::uint64_t{0}}}));
  EXPECT_FALSE(parses(LeaderTransfer{.term = ~Term{0}}));
  EXPECT_FALSE(parses(Heartbeat{.term = 1, .last = {1, 1}}));
  EXPECT_FALSE(parses(LeaderRequest{}, 1));
}

}  // namespace
}  // namespace kvferry::convergence::log::messages_test
